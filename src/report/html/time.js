// Backups over time: a lane for each part or series, with the size of each archive as its height.

const HOUR = 36e5;
const WIDTH = 1000;
const HEIGHT = 60;

function timeLine(group) {
  const order = [...new Set(Object.values(PARTS))];
  const rank = ([part]) => (order.includes(part) ? order.indexOf(part) : order.length);
  const lanes = [...groupBy(group.history.filter((each) => each.time !== undefined), (each) => each.part)]
    // Products that have nothing to do with each other are no series.
    .filter(([, backups]) => report.sets || backups.length > 1)
    .sort((one, other) => rank(one) - rank(other));
  const times = lanes.flatMap(([, backups]) => backups.map((each) => each.time));
  if (times.length < 2) return undefined;
  const [first, last] = range(times);
  // The backups of a cluster's parts from one night are no history.
  if (last - first < 6 * HOUR && !group.isSeries) return undefined;
  const margin = Math.max((last - first) * 0.03, HOUR / 2);
  const [from, to] = [first - margin, last + margin];
  const across = (time) => ((time - from) / (to - from)) * WIDTH;
  const labels = ticks(first - margin / 4, last + margin / 4);

  const bands = [
    { kind: "band", name: "newest set", parts: report.sets && !group.isSeries ? group.parts.filter((part) => part.status !== "stale") : [] },
    { kind: "earlier", name: "earlier set that passed", parts: group.earlier },
    { kind: "band", name: "backup to restore", parts: group.isSeries ? group.toRestore : [] },
  ].filter((band) => band.parts.some((part) => part.time !== undefined));
  const marks = [{ kind: "good", name: "passed" }, { kind: "bad", name: "failed" }, { kind: "unsure", name: "undecided" }];
  const caption = element("p", { class: "quiet small", "aria-hidden": "true" }, "Point at a mark to see its archive.");
  return element("section", {},
    element("h3", {}, group.isSeries ? "Size over time" : "Backups over time"),
    element("div", { class: "lanes" },
      lanes.map(([part, backups]) => lane(part, backups, bands, across, caption)),
      element("div", { class: "axis quiet small", "aria-hidden": "true" }, labels.map(([time, label]) => {
        const tick = element("span", {}, label);
        tick.style.left = `${across(time) / (WIDTH / 100)}%`;
        return tick;
      }))),
    element("p", { class: "legend quiet small", "aria-hidden": "true" },
      [...marks, ...bands].map(({ kind, name }) => element("span", {}, element("i", { class: kind }), name)),
      element("span", {}, "height: size of the archive")),
    caption);
}

function lane(part, backups, bands, across, caption) {
  backups.sort((one, other) => one.time - other.time);
  const sizes = backups.map((each) => each.archive.bytes ?? 0);
  const [least, most] = range(sizes);
  const up = (bytes) => HEIGHT - 8 - (bytes / (most || 1)) * (HEIGHT - 20);
  const point = (each) => `${across(each.time).toFixed(1)} ${up(each.archive.bytes ?? 0).toFixed(1)}`;
  const marks = (kind) => backups.filter((each) => STATES[each.verdict] === kind).map((each) => `M${point(each)}h0`).join("");
  const band = ({ kind, parts }) => {
    const times = parts.map((each) => each.time).filter(Boolean);
    const [start, end] = [across(Math.min(...times)), across(Math.max(...times))];
    return element("rect", { class: kind, x: start - 7, width: end - start + 14, y: 0, height: HEIGHT });
  };
  const shownSizes = least === most ? size(most) : `${size(least)} to ${size(most)}`;
  const passed = backups.filter((each) => each.verdict === "pass");
  const period = `from ${minute(backups[0].time)} to ${minute(backups.at(-1).time)}`;
  const label = `${part}: ${plural(backups.length, "archive")} ${period}, ${shownSizes}; ${passed.length} passed`;
  const pointer = element("path", { class: "pointer" });
  const box = { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none" };
  const drawing = element("svg", { ...box, class: backups.length > 150 && "dense", role: "img", "aria-label": label },
    bands.map(band),
    passed.length > 0 && element("path", { class: "size", d: `M${passed.map(point).join("L")}` }),
    ["good", "unsure", "bad"].map((kind) => element("path", { class: `mark ${kind}`, d: marks(kind) })),
    element("path", { class: "hole", d: marks("unsure") }),
    pointer);
  const nearest = (event) => {
    const { left, width } = drawing.getBoundingClientRect();
    const x = ((event.clientX - left) / width) * WIDTH;
    return backups.reduce((best, each) => (Math.abs(across(each.time) - x) < Math.abs(across(best.time) - x) ? each : best));
  };
  drawing.addEventListener("pointermove", (event) => {
    const each = nearest(event);
    pointer.setAttribute("d", `M${across(each.time)} 0V${HEIGHT}`);
    caption.textContent = printable(`${minute(each.time)}, ${size(each.archive.bytes ?? 0)}, ${each.verdict}: ${each.name}`);
  });
  drawing.addEventListener("pointerleave", () => pointer.removeAttribute("d"));
  drawing.addEventListener("click", (event) => openArchive(nearest(event)));
  return [element("p", {}, element("strong", {}, part), element("br"), element("span", { class: "quiet small" }, shownSizes)), drawing];
}

/** The least and the greatest number. */
function range(numbers) {
  return [numbers.reduce((one, other) => Math.min(one, other)), numbers.reduce((one, other) => Math.max(one, other))];
}

/** Up to seven round times with their labels. */
function ticks(from, to) {
  // A label with a date and a time is long, so a short period gets only one.
  if (to - from < 24 * HOUR) return [[(from + to) / 2, minute((from + to) / 2)]];
  const hours = [24, 48, 168, 336].map((count) => count * HOUR).find((step) => (to - from) / step <= 7);
  if (hours) {
    const start = Math.ceil(from / hours) * hours;
    return Array.from({ length: Math.floor((to - start) / hours) + 1 }, (_, index) => {
      const time = start + index * hours;
      return [time, new Date(time).toISOString().slice(5, 10)];
    });
  }
  const start = new Date(from);
  const ofMonth = (month) => Date.UTC(1970, month);
  const months = [1, 3, 6, 12, 24, 60, 120].find((step) => (to - from) / (step * 30.4 * 24 * HOUR) <= 7) ?? 240;
  const times = [];
  let month = Math.ceil(((start.getUTCFullYear() - 1970) * 12 + start.getUTCMonth() + 1) / months) * months;
  for (; ofMonth(month) <= to; month += months) times.push(ofMonth(month));
  return times.map((time) => [time, new Date(time).toISOString().slice(0, months < 12 ? 7 : 4)]);
}
