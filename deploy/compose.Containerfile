# The image of compose.yaml. It compiles the engine, so the host needs neither Linux nor a compiler.
# For production, Containerfile makes a smaller one.
FROM node:26
WORKDIR /opt/plogdb
COPY package.json package.json
RUN npm pkg delete devDependencies scripts && npm install --no-audit --no-fund
COPY native native
COPY scripts/build-addon.mjs scripts/build-addon.mjs
RUN rm -rf native/sim && node scripts/build-addon.mjs
COPY dist dist
COPY deploy/compose-node.yaml compose-node.yaml
# Sentinels tell clients each other's ports, so each node needs the one that it has on the host.
RUN for n in 1 2 3; do { cat compose-node.yaml; echo "sentinelPort: 715$n"; } > n$n.yaml; done
RUN install --directory --owner node --group node /var/lib/plogdb
USER node
ENTRYPOINT ["node", "dist/cli/main.js"]
