// The table at the top of an audit, with a row for each series and cluster.

/** The first error of a series or cluster, or else its first warning. */
function firstProblem(group) {
  return groupFindings(group.findings).find((finding) => finding.severity !== "info");
}

/** Sorts by verdict, and puts groups with a warning before those without. Series that do not count come last. */
function worstFirst(groups) {
  const criteria = [
    (group) => (group.isUncounted ? 1 : 0),
    (group) => VERDICTS.indexOf(group.verdict),
    (group) => (firstProblem(group) ? 0 : 1),
  ];
  const compare = (one, other) => criteria.map((rank) => rank(one) - rank(other)).find(Boolean) ?? 0;
  return [...groups].sort(compare);
}

/** The newest backup of a series, or of any part of a cluster. */
function newestBackup(group) {
  if (group.isSeries) return group.newest;
  return group.parts.filter((part) => part.name).sort((one, other) => (other.time ?? 0) - (one.time ?? 0))[0];
}

function summaryRow(group, index) {
  const newest = newestBackup(group);
  const problem = firstProblem(group);
  const cell = (kind, ...content) => element("td", { role: "cell", class: kind }, content);
  return element("tr", { role: "row" },
    element("th", { role: "rowheader", scope: "row" }, element("a", { href: `#group-${index}` }, group.name ?? group.title)),
    cell("result", state(group.verdict, group.verdict.replace("-", " ")),
      group.isUncounted && element("div", { class: "quiet small" }, "does not count")),
    cell("newest", newest ? [minute(newest.time), " ", age(newest.time)] : "none"),
    cell("recent", dayStrip(group, false),
      group.restorableUntil && element("div", { class: "quiet small" }, `restorable until ${group.restorableUntil.slice(0, 10)}`)),
    cell("size", newest?.archive.bytes === undefined ? "–" : size(newest.archive.bytes)),
    cell("problem small", problem && [problem.severity === "warning" && [state("warning"), " "], prose(problem.message)]));
}

function summaryTable(groups) {
  if (groups.length < 2) return undefined;
  const subject = groups.every((group) => group.isSeries) ? "Series" : "Cluster or series";
  const heading = (title, kind) => element("th", { role: "columnheader", scope: "col", class: kind }, title);
  return element("div", { class: "summary" }, element("table", { role: "table", "aria-label": "Summary of the audit" },
    element("thead", { role: "rowgroup" }, element("tr", { role: "row" },
      heading(subject), heading("Verdict"), heading("Newest backup"), heading("Recent days"), heading("Size", "size"), heading("First problem"))),
    element("tbody", { role: "rowgroup" }, groups.map(summaryRow))));
}
