/** The log of a node, as its services use it. A logger of pino fits. */
export type Log = Readonly<Record<"info" | "warn" | "error", (facts: object, text: string) => void>>;
