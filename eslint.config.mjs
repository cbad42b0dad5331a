// Lint rules for what the compiler accepts and a reader should not have to. Biome owns the format; the tidy test owns
// layers, bans and sizes. Tests and plain JavaScript have fewer rules.
import js from "@eslint/js";
import tseslint from "typescript-eslint";

const forbid = (selector, message) => ({ selector, message });
/** What the running Node defines, and nothing of a browser. */
const nodeGlobals = Object.fromEntries(Object.getOwnPropertyNames(globalThis).map((name) => [name, "readonly"]));

export default tseslint.config(
  { ignores: ["dist/", "build/", "native/", "node_modules/", "coverage/", "data/"] },
  {
    files: ["**/*.mjs"],
    extends: [js.configs.recommended],
    languageOptions: { globals: nodeGlobals },
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      eqeqeq: "error",
      "array-callback-return": "error",
      "no-shadow": "error",
      "no-template-curly-in-string": "error",
      "no-throw-literal": "error",
      "no-unused-expressions": "error",
      "no-unused-vars": ["error", { ignoreRestSiblings: true }],
      "no-var": "error",
      "object-shorthand": "error",
      "prefer-const": "error",
    },
  },
  {
    files: ["src/console/*.js"],
    extends: [js.configs.recommended],
    linterOptions: { reportUnusedDisableDirectives: "error" },
    // The compiler finds undefined names, with the types of a browser.
    rules: { eqeqeq: "error", "no-undef": "off", "no-shadow": "error", "no-var": "error", "prefer-const": "error" },
  },
  {
    files: ["**/*.ts"],
    extends: [tseslint.configs.strictTypeChecked],
    languageOptions: {
      parserOptions: {
        project: "./tsconfig.test.json",
        tsconfigRootDir: import.meta.dirname,
      },
    },
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      eqeqeq: "error",
      "no-console": "error",
      "max-lines-per-function": ["error", { max: 70, skipBlankLines: true, skipComments: true, IIFEs: true }],
      "no-restricted-syntax": [
        "error",
        forbid(
          "ExportDefaultDeclaration",
          "No default exports: a name that is searched for must be the name that is found.",
        ),
        forbid("TSEnumDeclaration", "No enums: use a union of literals."),
        forbid("TSModuleDeclaration", "No namespaces: use a module."),
        forbid("TSParameterProperty", "No parameter properties: declare the field."),
        forbid(
          "MethodDefinition[kind=/^[gs]et$/] > PrivateIdentifier",
          "No private accessors: V8 leaves optimized code for each use. Write a private method.",
        ),
      ],
      "@typescript-eslint/no-unused-vars": ["error", { ignoreRestSiblings: true }],
      "@typescript-eslint/switch-exhaustiveness-check": ["error", { considerDefaultExhaustiveForUnions: true }],
      "@typescript-eslint/consistent-type-imports": ["error", { fixStyle: "inline-type-imports" }],
      // There are no enums, and these rules take a tenth of the time.
      "@typescript-eslint/no-unsafe-enum-assignment": "off",
      "@typescript-eslint/no-unsafe-enum-comparison": "off",
      // A loop over an index that noUncheckedIndexedAccess already guards reads well; the rule fights typed arrays.
      "@typescript-eslint/prefer-for-of": "off",
      // A condition on a value that a reused object changes behind the compiler's back is not unnecessary.
      "@typescript-eslint/no-unnecessary-condition": "off",
      // `ReplicaId | -1` and `Value | "large"` tell the reader what the compiler merges away.
      "@typescript-eslint/no-redundant-type-constituents": "off",
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true, allowBoolean: true }],
      // `() => socket.destroy()` says the same as a block around the call, in one line instead of three.
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
    },
  },
  {
    files: ["test/**/*.ts", "vitest.config.ts", "bench/**/*.ts", "examples/**/*.ts"],
    rules: {
      "no-console": "off",
      "max-lines-per-function": "off",
      "no-restricted-syntax": "off",
      "@typescript-eslint/no-unsafe-assignment": "off",
      "@typescript-eslint/no-unsafe-member-access": "off",
      "@typescript-eslint/no-unsafe-call": "off",
      "@typescript-eslint/no-unsafe-argument": "off",
      "@typescript-eslint/no-unsafe-return": "off",
      "@typescript-eslint/no-confusing-void-expression": "off",
      "@typescript-eslint/require-await": "off",
      "@typescript-eslint/restrict-template-expressions": "off",
      "@typescript-eslint/unbound-method": "off",
      "@typescript-eslint/no-empty-function": "off",
    },
  },
);
