// Runs before `npm start`, whose `exec` the shell of Windows would only report as an unknown command.
// @ts-check
import { requireLinux } from "./steps.mjs";

requireLinux("start");
