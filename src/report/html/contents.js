
/** The main items of a series, with one bar for each backup. The bars of a lost item stop. */
function contentTable(group) {
  const { archives = [], items = [] } = group.contents ?? {};
  if (archives.length < 2 || items.length === 0) return undefined;
  const [STEP, HEIGHT] = [10, 24];
  const amount = (item, value) => (value === null ? "not read" : item.unit === "byte" ? size(value) : plural(value, item.unit));
  const row = (item) => {
    const loss = group.lostItems.find((each) => each.name === item.name);
    const firstWithout = loss ? archives.indexOf(loss.last.archive) + 1 : archives.length;
    const largest = Math.max(1, ...item.amounts);
    const bar = (value, index) => {
      const height = Math.max(1, (HEIGHT * value) / largest);
      const column = { x: index * STEP + 1, width: STEP - 2 };
      return [
        index >= firstWithout && element("rect", { ...column, y: 1, height: HEIGHT - 2, class: "gone" }),
        value !== null && element("rect", { ...column, y: HEIGHT - height, height }),
      ];
    };
    const [first, last] = [item.amounts[0], item.amounts.at(-1)].map((value) => amount(item, value));
    const severity = loss?.severe ? "error" : "warning";
    return element("tr", { class: loss && STATES[severity] },
      element("th", { scope: "row" },
        element("span", { class: "name" }, item.name || "Whole backup"), " ", item.name && element("span", { class: "quiet small" }, item.kind)),
      element("td", {}, element("svg", {
        viewBox: `0 0 ${archives.length * STEP} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `From ${first} to ${last}`,
      }, item.amounts.map(bar))),
      element("td", {}, loss ? state(severity, "lost") : last));
  };
  const day = (name) => minute(group.history.find((each) => each.archive.source === name)?.time).slice(0, "2026-12-21".length);
  const columns = ["Item", `${plural(archives.length, "backup")}, ${day(archives[0])} to ${day(archives.at(-1))}`, "Now"];
  return element("section", {}, element("h3", {}, "Contents over time"),
    element("table", { class: "contents", "aria-label": `Contents of ${group.title}` },
      element("thead", {}, element("tr", {}, columns.map((name) => element("th", { scope: "col" }, name)))),
      element("tbody", {}, items.map(row))));
}
