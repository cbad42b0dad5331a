/** A key with its database as one string, for sets and maps with many keys. */
export function nameOfKey(database: number, key: string): string {
  return `${database} ${key}`;
}

export function keyOfName(name: string): { readonly database: number; readonly key: string } {
  const end = name.indexOf(" ");
  return { database: Number(name.slice(0, end)), key: name.slice(end + 1) };
}
