// @ts-check
// A Chromium for tests of pages. It is driven over two pipes with the DevTools protocol, so no port and no package is needed.
// It resolves no host names: a page that needs the network fails.
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { until } from "./processes.mjs";

const COMMAND = "chromium";

export const hasChromium = spawnSync(COMMAND, ["--version"], { stdio: "ignore" }).status === 0;
export const NO_CHROMIUM = hasChromium ? "" : " (left out: needs chromium; sudo apt-get install -y chromium)";

const FLAGS = [
  "--headless=new",
  "--remote-debugging-pipe",
  "--no-first-run",
  "--disable-gpu",
  "--disable-dev-shm-usage",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--hide-scrollbars",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  // Root cannot use the sandbox. The pages are our own.
  "--no-sandbox",
];

/**
 * @typedef {object} Reply
 * @property {(result: any) => void} resolve
 * @property {(error: Error) => void} reject
 */

export class Browser {
  #process;
  #folder = mkdtempSync(join(tmpdir(), "plogdb-browser-"));
  #input;
  #lastId = 0;
  /** @type {Map<number, Reply>} */
  #open = new Map();
  #exited;
  /** Called with events of pages. @type {((session: string, method: string, params: any) => void)[]} */
  listeners = [];

  constructor() {
    const args = [...FLAGS, `--user-data-dir=${this.#folder}`, "about:blank"];
    this.#process = spawn(COMMAND, args, { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
    const [, , , input, output] = this.#process.stdio;
    if (!(input instanceof Writable) || !(output instanceof Readable)) throw new Error("there are two pipes");
    this.#input = input;
    input.on("error", () => undefined); // the browser has ended
    let received = "";
    output.setEncoding("utf8").on("data", (/** @type {string} */ text) => {
      const messages = (received + text).split("\0");
      received = messages.pop() ?? "";
      for (const message of messages) this.#receive(JSON.parse(message));
    });
    this.#exited = new Promise((resolve) => this.#process.once("exit", resolve));
    void this.#exited.then(() => {
      for (const { reject } of this.#open.values()) reject(new Error("the browser has ended"));
    });
  }

  /** @param {any} message */
  #receive({ id, error, result, method, params, sessionId }) {
    const reply = this.#open.get(id);
    this.#open.delete(id);
    if (error !== undefined) reply?.reject(new Error(`${error.message} ${error.data ?? ""}`));
    else reply?.resolve(result);
    if (method !== undefined) for (const listener of this.listeners) listener(sessionId, method, params);
  }

  /**
   * @param {string} method
   * @param {object} params
   * @param {string} [sessionId]
   * @returns {Promise<any>}
   */
  send(method, params = {}, sessionId = undefined) {
    const id = ++this.#lastId;
    this.#input.write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    return new Promise((resolve, reject) => this.#open.set(id, { resolve, reject }));
  }

  /** @param {{ readonly width?: number, readonly height?: number, readonly dark?: boolean }} look */
  async openPage({ width = 1280, height = 900, dark = false } = {}) {
    const { targetId } = await this.send("Target.createTarget", { url: "about:blank" });
    const { sessionId } = await this.send("Target.attachToTarget", { targetId, flatten: true });
    const page = new Page(this, sessionId);
    const mobile = width < 600;
    await page.send("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: 1, mobile });
    const features = [{ name: "prefers-color-scheme", value: dark ? "dark" : "light" }];
    await page.send("Emulation.setEmulatedMedia", { features });
    for (const domain of ["Page", "Runtime", "Log", "Network"]) await page.send(`${domain}.enable`);
    return page;
  }

  async close() {
    await this.send("Browser.close").catch(() => undefined);
    await this.#exited;
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

export class Page {
  #browser;
  #session;
  /** What the page complains about: exceptions, refused scripts, failed requests. @type {string[]} */
  complaints = [];
  /** Addresses that the page has requested. @type {string[]} */
  requests = [];

  /** @param {Browser} browser @param {string} session */
  constructor(browser, session) {
    this.#browser = browser;
    this.#session = session;
    browser.listeners.push((from, method, params) => {
      if (from !== session) return;
      if (method === "Runtime.exceptionThrown") this.complaints.push(JSON.stringify(params.exceptionDetails));
      if (method === "Log.entryAdded") this.complaints.push(`${params.entry.text} ${params.entry.url ?? ""}`);
      if (method === "Network.requestWillBeSent") this.requests.push(params.request.url);
    });
  }

  /** @param {string} method @param {object} params */
  send(method, params = {}) {
    return this.#browser.send(method, params, this.#session);
  }

  /**
   * Fills in the browser's dialog for a login with each of these in turn, and then cancels it.
   * @param {[username: string, password: string][]} logins
   */
  async answerLogins(logins) {
    this.#browser.listeners.push((from, method, { requestId }) => {
      if (from !== this.#session) return;
      const ignore = () => undefined; // the page has moved on
      if (method === "Fetch.requestPaused") this.send("Fetch.continueRequest", { requestId }).catch(ignore);
      if (method !== "Fetch.authRequired") return;
      const [username, password] = logins.shift() ?? [];
      const authChallengeResponse =
        username === undefined ? { response: "CancelAuth" } : { response: "ProvideCredentials", username, password };
      this.send("Fetch.continueWithAuth", { requestId, authChallengeResponse }).catch(ignore);
    });
    await this.send("Fetch.enable", { handleAuthRequests: true });
  }

  /** @param {string} url */
  async open(url) {
    const { errorText } = await this.send("Page.navigate", { url });
    if (errorText !== undefined) throw new Error(errorText);
  }

  /** Waits until the page has loaded again. An expression that runs during the navigation would fail. */
  async reload() {
    let hasLoaded = false;
    this.#browser.listeners.push((from, method) => {
      if (from === this.#session && method === "Page.loadEventFired") hasLoaded = true;
    });
    await this.send("Page.reload");
    await until("the page has loaded", () => hasLoaded);
  }

  /**
   * The value of an expression in the page.
   * @param {string} expression
   * @returns {Promise<any>}
   */
  async value(expression) {
    const { result, exceptionDetails } = await this.send("Runtime.evaluate", {
      expression,
      awaitPromise: true,
      returnByValue: true,
    });
    if (exceptionDetails !== undefined) throw new Error(`${expression}: ${JSON.stringify(exceptionDetails)}`);
    return result.value;
  }

  /** What a user can read. @returns {Promise<string>} */
  text(selector = "body") {
    return this.value(`document.querySelector(${JSON.stringify(selector)})?.innerText ?? ""`);
  }

  /** Waits until the page shows a text. @param {string} text */
  async shows(text, selector = "body") {
    let shown = "";
    await until(
      `the page shows ${text}`,
      async () => {
        shown = await this.text(selector);
        return shown.includes(text);
      },
      undefined,
      () => `${shown}\n${this.complaints.join("\n")}`,
    );
  }

  /** Presses a key as a user does. @param {"Tab" | "Enter"} key */
  async press(key) {
    const code = key === "Tab" ? 9 : 13;
    const text = key === "Enter" ? { text: "\r" } : {};
    await this.send("Input.dispatchKeyEvent", {
      type: "keyDown",
      key,
      code: key,
      windowsVirtualKeyCode: code,
      ...text,
    });
    await this.send("Input.dispatchKeyEvent", { type: "keyUp", key, code: key, windowsVirtualKeyCode: code });
  }

  /** Types or pastes into the focused field. @param {string} text */
  async type(text) {
    await this.send("Input.insertText", { text });
  }

  /** Writes a picture of the whole page. @param {string} file */
  async picture(file) {
    const { data } = await this.send("Page.captureScreenshot", { captureBeyondViewport: true });
    writeFileSync(file, Buffer.from(data, "base64"));
  }
}
