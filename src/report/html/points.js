// The restore points of a cluster or a series: their main figures, the recent days at a glance, and a row for each day.

const DAY = 864e5;
const RECENT_DAYS = 14;
const NOTICE_DAYS = 30;
/** A longer period without any backup gets one row. */
const MAX_EMPTY_DAYS = 7;

const dayOf = (time) => Math.floor(time / DAY);
const dateOf = (day) => new Date(day * DAY).toISOString().slice(0, 10);

/** The fields of a set or a series that are about its restore points. */
function readPoints(subject) {
  return {
    points: subject.restore_points.map((point) => ({ ...point, time: Date.parse(point.time) })),
    longestGap: subject.longest_gap,
    restorableUntil: subject.restorable_until,
  };
}

/** Returns the days from the restore date back to the first backup, each with its points and its existing backups. */
function daysOf(group) {
  // A set whose run passes midnight stays in one row. A series lists the earlier links of a chain on their own days.
  const ownArchives = (point) => (group.isSeries ? point.archives.slice(-1) : point.archives);
  const pointTimes = new Map(group.points.flatMap((point) => ownArchives(point).map((name) => [name, point.time])));
  const dated = group.history.filter((each) => !each.deleted && each.time !== undefined);
  const backups = groupBy(dated, (each) => dayOf(pointTimes.get(each.archive.source) ?? each.time));
  const points = groupBy(group.points, (point) => dayOf(point.time));
  const today = dayOf(Date.parse(report.before ?? document.querySelector("time").dateTime));

  const days = [];
  let next = today + 1;
  for (const day of [...backups.keys()].sort((one, other) => other - one)) {
    const isLongPause = next - day - 1 > MAX_EMPTY_DAYS;
    if (isLongPause) days.push({ day: day + 1, last: next - 1, points: [], backups: [] });
    for (let empty = next - 1; empty > day && !isLongPause; empty--) days.push({ day: empty, points: [], backups: [] });
    days.push({ day, points: points.get(day) ?? [], backups: backups.get(day) });
    next = day;
  }

  // An empty day only stands out if the job runs on most days. Today's run may still come.
  const [first, last] = backups.size > 0 ? range([...backups.keys()]) : [0, 0];
  const isDaily = backups.size > 2 && backups.size * 2 > last - first + 1;
  const resultOf = (each) => {
    if (each.points.length > 0) return { status: "ready", label: "restore point" };
    // The report has no backups after the last point before `--before`, but there may be some.
    const isLeftOut = report.before !== undefined && each.day > last;
    if (each.backups.length > 0 || isLeftOut) return { status: "failed", label: "no restore point" };
    return { status: isDaily && each.day !== today ? "absent" : "none", label: "no backup" };
  };
  return days.map((each) => ({ ...each, ...resultOf(each) }));
}

function periodOf({ day, last }) {
  return last === undefined ? dateOf(day) : `${dateOf(day)} to ${dateOf(last)}`;
}

/** A tile for each recent day, oldest first. `hasDates` adds the day of the month. */
function dayStrip(group, hasDates) {
  const days = daysOf(group).slice(0, RECENT_DAYS).reverse();
  const tile = (each) => {
    const title = `${periodOf(each)}: ${each.label}`;
    const date = each.last === undefined ? dateOf(each.day).slice(5) : "…";
    return element("li", { class: STATES[each.status] ?? "note", title },
      element("span", { role: "img", "aria-label": title }, each.status === "none" ? "–" : state(each.status, "")),
      hasDates && element("span", { class: "small", "aria-hidden": "true" }, date));
  };
  return days.length > 0 && element("ol", { class: hasDates ? "strip" : "strip compact", "aria-label": "Recent days" }, days.map(tile));
}

/** The day on which a certificate expires. It stands out if that has happened, or happens within a month. */
function expiry(time) {
  const daysLeft = (Date.parse(time) - Date.parse(document.querySelector("time").dateTime)) / DAY;
  const day = time.slice(0, 10);
  if (daysLeft < 0) return state("failed", `${day} (expired)`);
  return daysLeft < NOTICE_DAYS ? state("warning", day) : day;
}

/** The figures that a reader looks for first. */
function pointFigures(group) {
  const figure = (title, value, detail) =>
    element("div", {}, element("dt", {}, title), element("dd", {}, element("strong", {}, value), element("div", { class: "small" }, detail)));
  const [first, last, gap] = [group.points[0], group.points.at(-1), group.longestGap];
  return element("dl", { class: "figures" },
    figure("Last restore point", last ? minute(last.time) : "none", report.before && `before ${minute(Date.parse(report.before))}`),
    group.restorableUntil && figure("Restorable until", expiry(group.restorableUntil), "when a certificate expires"),
    first && figure("Restore points", group.points.length.toLocaleString("en"), `since ${dateOf(dayOf(first.time))}`),
    group.points.length > 1 && figure("Longest gap", duration(gap.seconds * 1000), `${gap.from.slice(0, 10)} to ${gap.to.slice(0, 10)}`));
}

/** The backups of one part on one day. It shows the one that a restore would use, or else the last. */
function dayCell(day, backups) {
  if (backups.length === 0) return day.backups.length > 0 ? state("missing") : "–";
  const inPoints = new Set(day.points.flatMap((point) => point.archives));
  const shown = backups.findLast((each) => inPoints.has(each.archive.source)) ?? backups.at(-1);
  const words = { pass: "intact", fail: "failed", inconclusive: "not checked" };
  const label = state(shown.verdict, words[shown.verdict] ?? shown.verdict);
  return [
    element("button", { type: "button", class: "link", title: printable(shown.name), click: () => openArchive(shown) }, label),
    element("span", { class: "quiet small extra" }, ` ${size(shown.archive.bytes ?? 0)}`, backups.length > 1 && `, ${backups.length - 1} more`),
  ];
}

function dayTable(group, days, caption) {
  const parts = group.isSeries ? [group.name] : group.parts.map((part) => part.part);
  const hasEnds = group.points.some((point) => point.restorable_until);
  const columns = ["Day (UTC)", "Restore point", ...(group.isSeries ? ["Backup"] : parts), ...(hasEnds ? ["Restorable until"] : [])];
  const row = (day) => {
    const point = day.points.at(-1);
    const clock = point && (minute(point.time).slice(11, 16) || "yes");
    return element("tr", {},
      element("th", { scope: "row" }, periodOf(day)),
      element("td", {}, day.status === "none" ? element("span", { class: "quiet" }, day.label) : state(day.status, clock ?? (day.status === "failed" ? "none" : day.label)),
        day.points.length > 1 && element("span", { class: "quiet small" }, ` and ${day.points.length - 1} more`)),
      parts.map((part) => element("td", {}, dayCell(day, day.backups.filter((each) => each.part === part)))),
      hasEnds && element("td", {}, point?.restorable_until ? expiry(point.restorable_until) : "–"));
  };
  return element("div", { class: "scroller", role: "region", tabindex: 0, "aria-label": `${caption} of ${group.title}` },
    element("table", { class: "days" },
      element("thead", {}, element("tr", {}, columns.map((name) => element("th", { scope: "col" }, name)))),
      element("tbody", {}, days.map(row))));
}

/** The table of days. Those of many series would take hundreds of pages, so they are only printed if they are open. */
function pointSection(group, isOnly) {
  const days = daysOf(group);
  if (days.length === 0) return undefined;
  const isMain = isOnly || !group.isSeries;
  const earlier = days.slice(RECENT_DAYS);
  return element("section", {}, element("details", { open: isMain, class: !isMain && "optional" },
    element("summary", {}, element("h3", {}, "Restore points"), ` ${group.points.length.toLocaleString("en")}`),
    !isOnly && pointFigures(group),
    dayTable(group, days.slice(0, RECENT_DAYS), "Recent days"),
    earlier.length > 0 && element("details", { class: "earlier-days" },
      element("summary", {}, `Earlier days, back to ${dateOf(earlier.at(-1).day)}`),
      dayTable(group, earlier, "Earlier days"))));
}
