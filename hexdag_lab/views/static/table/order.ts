// The order of a table's rows.

export type Sortable = string | number | null;

/** Returns the rows in the order of their values. Those without a value come last either way. */
export function sorted<Row>(rows: readonly Row[], valueOf: (row: Row) => Sortable, descending: boolean): Row[] {
  const { compare } = new Intl.Collator("en", { numeric: true });
  return rows.toSorted((one, two) => {
    const [a, b] = [valueOf(one), valueOf(two)];
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    const order = typeof a === "number" && typeof b === "number" ? a - b : compare(String(a), String(b));
    return descending ? -order : order;
  });
}
