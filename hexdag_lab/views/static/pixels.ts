/** Returns lengths as a style. Preact adds no unit to a number. */
export const pixels = (lengths: Record<string, number | undefined>): Record<string, string> =>
  Object.fromEntries(Object.entries(lengths).map(([name, size]) => [name, size === undefined ? "" : `${size}px`]));
