addEventListener("load", async () => {
  const step = [...document.querySelectorAll(".verdict .steps li")].find((each) => each.textContent.includes("0 bytes"));
  check(step?.textContent.includes("empty.tar"), "the step does not name the archive");
  check(one(".findings").textContent.includes("no archive was found"), "an empty folder is not explained");
  const products = all(".coverage > dt").map((term) => term.textContent);
  check(products.length >= 8 && products[0] === "Not included", `coverage: ${products}`);
  // A table with a column for each product once had one letter a line.
  const { scrollHeight, scrollWidth, clientWidth } = document.documentElement;
  check(scrollHeight < 5000, `the page is ${scrollHeight} pixels high`);
  check(scrollWidth <= clientWidth, `the page is ${scrollWidth - clientWidth} pixels too wide`);
  for (const list of all(".coverage li")) check(list.getBoundingClientRect().width > 60, `too narrow: ${list.textContent}`);
  await finish();
});
