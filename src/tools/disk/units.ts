/** Figures and texts as the disk tools show them. */
import { visible } from "../common/output.ts";

/** Three significant digits, but all digits of a whole number. */
export function figure(value: number): string {
  return (value >= 100 ? Math.round(value) : Number(value.toPrecision(3))).toLocaleString("en-US");
}

export function duration(ns: number): string {
  if (ns < 999_500) return `${figure(ns / 1e3)} µs`;
  return ns < 999.5e6 ? `${figure(ns / 1e6)} ms` : `${figure(ns / 1e9)} s`;
}

export function byteSize(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${figure(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power] ?? ""}`;
}

export function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

/** Text for HTML or XML, also within an attribute. */
export function escapeMarkup(text: string): string {
  return visible(text.replaceAll("\u001b", "\\u001b")).replaceAll(/[&<>"']/g, (found) => `&#${found.charCodeAt(0)};`);
}
