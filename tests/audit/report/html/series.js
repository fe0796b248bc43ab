addEventListener("load", async () => {
  check(one("table, h2") === one(".summary table"), "the page does not begin with the table");
  const table = all(".summary tbody tr").map((row) => [...row.cells].map((cell) => cell.textContent));
  check(table.length === 20, `the table has ${table.length} rows`);

  const [[name, verdict, newest, , bytes, problem], ...others] = table;
  check(name === "wiki-*" && verdict === "not ready", `the first row is ${name}, ${verdict}`);
  check(/^\d{4}-\d\d-\d\d.* [23] days old$/.test(newest), `the newest backup is ${newest}`);
  check(bytes === "900 bytes", `the size is ${bytes}`);
  check(problem.includes("wiki-"), `the problem is ${problem}`);
  check(others.every((cells) => cells[1] === "ready" && cells[5] === ""), "a healthy series has a problem");

  const headings = all("main .heading h2");
  all(".summary a").forEach((link, index) => {
    check(one(link.hash).textContent === `Series ${link.textContent}`, `${link.textContent} links to another series`);
    check(one(link.hash) === headings[index], `the details of ${link.textContent} are out of order`);
  });
  check(one("main > section").contains(one(one("#summary .steps a").hash)), "the advice links to the steps of another series");
  check(document.documentElement.scrollWidth <= innerWidth, "the page is wider than the window");
  await finish();
});
