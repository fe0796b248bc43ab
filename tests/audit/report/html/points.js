addEventListener("load", async () => {
  const isOnFirstScreen = (node) => node.getBoundingClientRect().bottom <= 600;
  const figures = new Map(all(".figures > div").map((figure) => [figure.firstChild.textContent, figure]));
  check(one("h1").textContent === "Ready to restore" && isOnFirstScreen(one("h1")), "the verdict is not first");
  check(isOnFirstScreen(figures.get("Restorable until")), "the last day for a restore is not on the first screen");
  check(figures.get("Restore points").querySelector("strong").textContent === "91", "the number of points is wrong");
  check(figures.get("Longest gap").querySelector("strong").textContent === "2 days", "the longest gap is wrong");

  const tiles = all(".strip li");
  check(tiles.length === 14 && tiles.every(isOnFirstScreen), "the recent nights are not on the first screen");
  check(tiles.at(-2).title.endsWith("no backup"), `yesterday is ${tiles.at(-2).title}`);
  check(tiles.filter((tile) => tile.title.endsWith(": restore point")).length === 13, "another night has no point");
  check(all(".days tbody tr").length === 92, "the table lacks a row for each day");

  const steps = one("#steps-0").closest("details");
  check(!steps.open && !one("#rows").closest("details").open, "the steps or the archives are not folded");
  one("#summary a[href='#steps-0']").click();
  check(steps.open, "the link does not unfold the steps");
  check(document.documentElement.scrollWidth <= innerWidth, "the page is wider than the window");
  await finish();
});
