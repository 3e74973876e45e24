// The keys that move between cards, and their switch.

export const Keys = ({ bench }: { bench: { keys: boolean } }) => (
  <label class="dim keys">
    <input type="checkbox" checked={bench.keys} onChange={(event) => (bench.keys = event.currentTarget.checked)} />
    keys: j and k next and previous
  </label>
);
