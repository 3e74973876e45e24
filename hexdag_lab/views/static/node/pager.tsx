// The buttons that turn the pages of a long list.

type Page = { first: number; size: number; total: number; rows: unknown[] };

export const count = (value: number) => value.toLocaleString("en");

export function Pager({ page, of, turn }: { page: Page; of: string; turn: (first: number) => void }) {
  const { first, size, total, rows } = page;
  if (total <= size) return null;
  const last = Math.floor((total - 1) / size) * size;
  const button = (label: string, sign: string, to: number) => (
    <button
      type="button"
      aria-label={label}
      title={label}
      disabled={to === first || to < 0 || to > last}
      onClick={() => turn(to)}
    >
      {sign}
    </button>
  );
  return (
    <div class="item-pager" role="group" aria-label={`Pages of ${of}`}>
      <span class="dim">
        {count(first + 1)} to {count(first + rows.length)} of {count(total)}
      </span>
      {button("First page", "«", 0)}
      {button("Previous page", "‹", first - size)}
      {button("Next page", "›", first + size)}
      {button("Last page", "»", last)}
    </div>
  );
}
