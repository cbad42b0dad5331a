// Requests with random parts, for any command. Each is encoded once, and only its digits change between the calls.

const DIGITS = 9;
const MARK = /#(\d{8})/g;

/** Stands in a word for a number below `count`, which is drawn anew for each request. */
export function anyOf(count) {
  return `#${String(count).padStart(DIGITS - 1, "0")}`;
}

/** A number as it replaces `anyOf`. */
export function numbered(number) {
  return String(number).padStart(DIGITS, "0");
}

/** Returns a function that draws the numbers in these bytes anew. */
export function drawerOf(bytes) {
  const marks = [...bytes.latin1Slice().matchAll(MARK)].map((mark) => ({ at: mark.index, count: Number(mark[1]) }));
  return () => {
    for (const { at, count } of marks) bytes.latin1Write(numbered(Math.floor(Math.random() * count)), at);
  };
}
