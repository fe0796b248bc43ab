addEventListener("load", async () => {
  // Written out, this name would hide the end of the script.
  const name = "\u003cimg src=x onerror=alert(1)>&lt;\u003c!--\u003cscript>.tar";
  check(one("h1").textContent === "Not ready to restore", "the verdict is not on top");
  check(all(".steps").some((steps) => steps.textContent.includes("Get another copy")), "the first step is missing");
  check(all("img").length === 0, "a name became markup");
  check(!one("#text").open, "the plain text is open");
  one("#rows").closest("details").open = true;
  check(rows()[0].textContent.includes(name), "the failed archive is not first");

  rows()[0].querySelector("button").focus();
  document.activeElement.click();
  const dialog = one("dialog");
  check(dialog.open && dialog.contains(document.activeElement), "the archive does not open");
  check(one("dialog h2").textContent === name, "the archive has another name");
  check(all("dialog .layer .layer").length === 1, "the layers are not drawn inside each other");
  dialog.close();
  check(one(".rows").contains(document.activeElement), "the focus does not return to the table");

  all("[type=radio]")[1].click();
  const count = () => one("[role=status]").textContent;
  check(count() === "50,000 of 50,000 findings", count());
  check(rows()[0].textContent.startsWith("error"), "the error is not first");
  const isAtEnd = () => rows().at(-1).getAttribute("aria-rowindex") === "50001";
  one(".rows").scrollTop = one(".rows").scrollHeight;
  for (let tries = 0; tries < 100 && !isAtEnd(); tries += 1) await new Promise((done) => setTimeout(done, 100));
  check(isAtEnd(), "the last row is not drawn after scrolling");
  check(rows().length < 100, `${rows().length} rows are in the page`);

  const [search, filter] = [one("input[type=search]"), one("select")];
  choose(search, "SWARM-42 item-0429");
  check(count() === "10 of 50,000 findings", `search: ${count()}`);
  choose(search, "");
  choose(filter, "error");
  check(count() === "1 of 50,000 findings", `filter: ${count()}`);
  await finish();
});
