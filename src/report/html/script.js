"use strict";
// Shows the report that the page contains as JSON. Names come from archives: they are only ever inserted as text.

const report = JSON.parse(document.getElementById("data").textContent);

/** The names of parts and products, in the order of the page. */
const PARTS = {
  swarm: "Swarm", ucp: "UCP", dtr: "DTR metadata", images: "DTR images", registry: "DTR images", mke: "MKE 4", msr: "MSR 4",
  etcd: "etcd", duplicati: "Duplicati", duplicity: "duplicity", gitlab: "GitLab", hashicorp: "HashiCorp", "home-assistant": "Home Assistant", openshift: "OpenShift",
  postgres: "PostgreSQL", redis: "Redis", sql: "SQL dump", sqlite: "SQLite", velero: "Velero",
};

/** The look of each verdict, status and severity. */
const STATES = {
  pass: "good", ready: "good", present: "good", included: "good", verified: "good",
  fail: "bad", "not-ready": "bad", missing: "bad", stale: "bad", shrunk: "bad", incomplete: "bad", damaged: "bad", failed: "bad", error: "bad",
  inconclusive: "unsure", undecided: "unsure", unreadable: "unsure", unchecked: "unsure", absent: "unsure", warning: "unsure",
};

const SIGNS = {
  good: "M3 8.5l3.5 3.5L13 4.5",
  bad: "M4 4l8 8M12 4l-8 8",
  unsure: "M8 2.5v6.5M8 13v.1",
  note: "M8 7v6M8 3v.1",
};

/** Characters that would move, hide or reverse text. */
const INVISIBLE = /[\p{Cc}\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\uffff]/gu;

function element(name, attributes, ...children) {
  const isDrawing = ["svg", "path", "rect"].includes(name);
  const made = isDrawing ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (typeof value === "function") made.addEventListener(key, value);
    else if (value !== undefined && value !== false) made.setAttribute(key, value === true ? "" : value);
  }
  const shown = children.flat(Infinity).filter((child) => child !== undefined && child !== false && child !== "");
  made.append(...shown.map((child) => (child instanceof Node ? child : printable(String(child)))));
  return made;
}

function printable(text) {
  return text.replace(INVISIBLE, (character) => `\\u{${character.codePointAt(0).toString(16)}}`);
}

/** A sign and a word, so that nobody depends on the colour. */
function state(word, label = word) {
  const kind = STATES[word] ?? "note";
  const sign = element("svg", { viewBox: "0 0 16 16", "aria-hidden": "true" }, element("path", { d: SIGNS[kind] }));
  return element("span", { class: `state ${kind}` }, sign, label);
}

/** An explanation, with commands between backticks as code. */
function prose(text) {
  const parts = text.split("`");
  // An unpaired backtick belongs to a name.
  if (parts.length % 2 === 0) return unbrokenOptions(text);
  return parts.map((part, index) => (index % 2 ? element("code", {}, unbrokenOptions(part)) : unbrokenOptions(part)));
}

/** Keeps each option such as `--allow-unknown` on one line. Browsers would break it after a hyphen. */
function unbrokenOptions(text) {
  return text.split(/((?:^|\s)--?[a-z][a-z0-9-]{0,30})/).flatMap((part, index) => {
    if (index % 2 === 0) return [part];
    const option = part.trimStart();
    return [part.slice(0, -option.length), element("span", { class: "option" }, option)];
  });
}

function sentence(text) {
  return prose(/^[a-z]+([ ,;:]|$)/.test(text) ? text[0].toUpperCase() + text.slice(1) : text);
}

function plural(count, noun) {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}

function size(bytes) {
  const units = ["bytes", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const unit = bytes < 1024 ? 0 : Math.min(5, Math.floor(Math.log2(bytes) / 10));
  return `${unit ? (bytes / 1024 ** unit).toFixed(1) : bytes} ${units[unit]}`;
}

function minute(time) {
  if (!Number.isFinite(time)) return "time unknown";
  // A name that states only the day gives exactly midnight.
  const [day, clock] = new Date(time).toISOString().split("T");
  return clock === "00:00:00.000Z" ? day : `${day} ${clock.slice(0, 5)} UTC`;
}

function duration(milliseconds) {
  const units = [["year", 31557600e3], ["day", 864e5], ["hour", 36e5], ["minute", 6e4]];
  const [name, length] = units.find(([, length]) => milliseconds >= 2 * length) ?? units[3];
  return plural(Math.round(milliseconds / length), name);
}

function groupBy(items, key) {
  const groups = new Map();
  for (const item of items) {
    const group = groups.get(key(item));
    if (group) group.push(item);
    else groups.set(key(item), [item]);
  }
  return groups;
}

/** Text, or the text in bytes that are not valid UTF-8. */
function text(value) {
  if (typeof value !== "object") return value;
  return new TextDecoder().decode(Uint8Array.from(atob(value.bytes), (byte) => byte.charCodeAt(0)));
}

/** What the page shows of an archive in every place. */
function backup(archive, listed = {}) {
  const time = Date.parse(listed.made ?? archive.made ?? archive.time_in_series ?? archive.modified);
  const product = archive.rules?.[0]?.product;
  return {
    archive,
    name: archive.source.split("/").pop() || archive.source,
    part: PARTS[listed.part ?? product] ?? (product === "any" ? "–" : product ?? "Other"),
    status: listed.status,
    verdict: archive.verdict === "error" ? "unreadable" : archive.verdict,
    time: Number.isNaN(time) ? undefined : time,
    version: listed.version ?? archive.rules?.[0]?.version,
    deleted: listed.deleted,
  };
}

/** No rules recognise a damaged archive, so it gets the part of the others in its series. */
function withPartsOfSeries(backups) {
  const series = (each) => each.archive.series;
  const parts = new Map(backups.filter((each) => each.archive.rules?.length).map((each) => [series(each), each.part]));
  return backups.map((each) => (each.archive.rules?.length ? each : { ...each, part: parts.get(series(each)) ?? each.part }));
}

/** The clusters and series of an audit. The archives of `verify` are one group. */
function readGroups() {
  if (!report.sets) {
    const history = withPartsOfSeries(report.archives.map((archive) => backup(archive)));
    history.sort((one, other) => (one.time ?? 0) - (other.time ?? 0));
    const newest = new Map(history.filter((each) => each.archive.coverage?.length).map((each) => [each.part, each]));
    const findings = history.flatMap((each) => findingsOf(each));
    return [{ title: "What was found", parts: [...newest.values()], history, findings, earlier: [], toRestore: [], losses: [], steps: [] }];
  }
  const archives = new Map(report.archives.map((archive) => [archive.source, archive]));
  const lost = ({ archive, verdict, bytes }) => ({ source: archive ?? "", verdict, bytes });
  const read = (part) => backup(archives.get(part.archive) ?? lost(part), part);
  const clusters = report.sets.map((set) => ({
    title: `${set.cluster ? `Cluster ${set.cluster}` : "Cluster without identifier"} ${set.origin ?? ""}`.trim(),
    verdict: set.verdict,
    parts: set.parts.map(read),
    earlier: (set.earlier ?? []).map(read),
    toRestore: (set.to_restore ?? []).map(read),
    losses: set.losses ?? [],
    history: set.history.map(read),
    steps: set.lossy_steps ?? set.steps,
    findings: set.findings,
    ...readPoints(set),
  }));
  return worstFirst([...clusters, ...(report.series ?? []).map((series) => seriesGroup(series, read))]);
}

/** A series that belongs to no cluster. `read` converts one of its backups. */
function seriesGroup(series, read) {
  // The verdict in the history is that of the audit, which accepts an archive without rules.
  const history = series.history.map((listed) => ({ ...read(listed), part: series.name, verdict: listed.verdict }));
  const named = (name) => history.find((each) => each.archive.source === name);
  const toRestore = series.to_restore.map(named);
  const row = (part, each, status = each?.verdict) => each && { ...each, part, status };
  // An archive can be intact although most of its data is missing.
  const isIncomplete = named(series.newest)?.verdict === "pass" && series.lost_items?.some((loss) => loss.severe);
  const newest = row("Newest", named(series.newest), series.has_shrunk ? "shrunk" : isIncomplete ? "incomplete" : undefined);
  const isFallback = toRestore.length > 0 && series.to_restore.at(-1) !== series.newest;
  return {
    title: `Series ${series.name}`,
    name: series.name,
    isSeries: true,
    isUncounted: !series.counted,
    verdict: series.verdict,
    newest,
    parts: [newest, isFallback && row("Last good", toRestore.at(-1))].filter(Boolean),
    earlier: [],
    toRestore,
    losses: series.loss ? [series.loss] : [],
    history,
    contents: series.contents,
    lostItems: series.lost_items ?? [],
    steps: series.steps,
    ...readPoints(series),
    findings: series.findings.map((finding) => ({ ...finding, series: series.name })),
  };
}

function findingsOf({ archive, name, verdict }) {
  // The error ends with the next step, if there is one.
  const [message, ...steps] = (archive.error ?? "").split("; ");
  const help = steps.join("; ") || "check the path, the disk and the permissions";
  const unread = { code: "", severity: verdict === "unreadable" ? "error" : "warning", message, why: "", help, rank: { order: 0 } };
  const findings = message ? [unread] : (archive.findings ?? []);
  return findings.map((finding) => ({ ...finding, archive, name }));
}

const VERDICTS = ["not-ready", "fail", "unreadable", "undecided", "inconclusive", "ready", "pass"];
const SEVERITIES = ["error", "warning", "info"];

/** Groups findings with the same explanation, in the order of their ranks. */
function groupFindings(findings) {
  const ranked = findings.filter((finding) => !finding.rank.is_symptom).sort((one, other) => one.rank.order - other.rank.order);
  const groups = groupBy(ranked, (finding) => [finding.severity, finding.code, finding.why, finding.help].join("\n"));
  return [...groups.values()].map((same) => ({ ...same[0], findings: same }));
}

/** The number of findings like those of a group that its archives have only counted. */
function countUnlisted({ code, severity, findings }) {
  const archives = [...new Set(findings.map((finding) => finding.archive))];
  const alike = archives.flatMap((archive) => archive?.unlisted_findings ?? []).filter((each) => each.code === code && each.severity === severity);
  return alike.reduce((sum, each) => sum + each.count, 0);
}

/** Longer lists would hide what matters; the table has all findings. */
const MAX_GROUPS = 8;
const MAX_MESSAGES = 5;

/** The archive of a finding, unless that is clear. */
function archiveOf(finding) {
  const isClear = !finding.name || report.archives.length === 1 || finding.message.includes(finding.name);
  return !isClear && archiveLink(backup(finding.archive));
}

function findingList(findings) {
  const message = (finding) => {
    const place = [
      finding.entry !== undefined && `member ${text(finding.entry)}`,
      finding.offset !== undefined && `byte ${finding.offset.toLocaleString("en")}`,
    ].filter(Boolean);
    return element("li", {},
      element("span", {}, prose(finding.message)), archiveOf(finding),
      place.length > 0 && element("span", { class: "quiet small name" }, place.join(", ")));
  };
  const item = (group) => {
    const more = group.findings.length - MAX_MESSAGES;
    return element("li", {},
      state(group.severity), " ", group.code && element("code", { class: "quiet" }, group.code),
      element("ul", {}, group.findings.slice(0, MAX_MESSAGES).map(message)),
      more > 0 && element("p", { class: "quiet" }, `and ${more.toLocaleString("en")} more in the table of all findings`),
      countUnlisted(group) > 0 && element("p", { class: "quiet" }, `${plural(countUnlisted(group), "further finding")} with this code only counted`),
      element("dl", {},
        group.why && [element("dt", {}, "Why it matters"), element("dd", {}, sentence(group.why))],
        element("dt", {}, "What to do"), element("dd", {}, sentence(group.help))),
    );
  };
  const groups = groupFindings(findings);
  return [
    element("ul", { class: "findings" }, groups.slice(0, MAX_GROUPS).map(item)),
    groups.length > MAX_GROUPS &&
      element("p", { class: "quiet" }, `${groups.length - MAX_GROUPS} more kinds of findings are in the table of all findings.`),
  ];
}

/** How to restore a set, with commands to copy. */
function stepList(steps) {
  const commands = (command) => {
    const lines = document.createTextNode(command.split("\n").map(printable).join("\n"));
    const box = element("pre", { tabindex: 0, "aria-label": "Commands" }, lines);
    const copy = () => {
      // If the browser refuses, the selected text can still be copied by hand.
      getSelection().selectAllChildren(box);
      navigator.clipboard?.writeText(lines.data).then(() => { button.textContent = "Copied"; }, () => {});
    };
    const button = element("button", { type: "button", click: copy }, "Copy");
    return element("div", { class: "commands" }, box, button);
  };
  return element("ol", { class: "steps" }, steps.map((step) => element("li", {},
    element("strong", {}, prose(step.do)),
    step.warning && element("p", {}, state("warning"), " ", prose(step.warning)),
    step.command && step.needs.length > 0 && element("p", { class: "quiet" }, "You need"),
    step.needs.length > 0 && element("ul", {}, step.needs.map((need) => element("li", {}, sentence(need)))),
    step.command && commands(step.command),
    step.check && element("p", {}, element("span", { class: "quiet" }, "It worked if "), prose(step.check)))));
}

function archiveLink(each) {
  if (!each.name) return element("span", { class: "quiet" }, "none");
  return element("button", { type: "button", class: "link name", click: () => openArchive(each) }, each.name);
}

function partTable(caption, parts, subject = "Part") {
  const columns = [subject, "Status", "Taken", "Size", "Version", "Archive"];
  const extra = (index) => (index === 3 || index === 4 ? "extra" : undefined);
  // On narrow screens the rows are no table for the browser; the roles keep them one for screen readers.
  const cell = (...content) => element("td", { role: "cell" }, content);
  const extraCell = (...content) => element("td", { role: "cell", class: "extra" }, content);
  const row = (part) => element("tr", { role: "row" },
    element("th", { role: "rowheader", scope: "row" }, part.part),
    cell(state(part.status)),
    cell(part.name ? [minute(part.time), age(part.time)] : "–"),
    extraCell(part.name ? size(part.archive.bytes) : "–"),
    extraCell(part.version ?? "–"),
    cell(archiveLink(part)));
  return element("table", { role: "table", class: "parts", "aria-label": caption },
    element("thead", { role: "rowgroup" }, element("tr", { role: "row" }, columns.map((name, index) =>
      element("th", { role: "columnheader", scope: "col", class: extra(index) }, name)))),
    element("tbody", { role: "rowgroup" }, parts.map(row)));
}

function age(time) {
  const written = Date.parse(document.querySelector("time").dateTime);
  return time < written && element("span", { class: "quiet small age" }, ` ${duration(written - time)} old`);
}

/** Names of the backups that rule files refer to. */
function partOfRules(id) {
  if (/images|registry/.test(id)) return PARTS.images;
  return PARTS[id.split("-")[0].replace("mke", "ucp").replace("msr", "dtr")] ?? id;
}

/** The data in each backup, and first of all what is in none of them. */
function coverageList(parts, open) {
  const lines = parts.flatMap((part) => (part.archive.coverage ?? []).map((line) => ({ ...line, part: part.part })));
  if (lines.length === 0) return undefined;
  const included = lines.filter((line) => line.status === "included");
  const covered = new Set(included.map((line) => line.data));
  const titles = new Set(parts.map((part) => part.part));
  const isMissing = (line) => !covered.has(line.data) && !(line.covered_by && titles.has(partOfRules(line.covered_by)));
  const missing = groupBy(lines.filter(isMissing), (line) => line.data);
  const missingItem = ([data, same]) => {
    const notes = new Set(same.map((line) => line.note ?? (line.covered_by && `in the backup of ${partOfRules(line.covered_by)}`)));
    const where = parts.length > 1 && [...new Set(same.map((line) => line.part))].join(", ");
    const note = [...notes].filter(Boolean).join("; ");
    return element("li", {}, sentence(data), element("div", { class: "quiet small" }, where, where && note && ": ", prose(note)));
  };
  const item = (line) => element("li", {}, prose(line.data), line.note && element("span", { class: "quiet" }, " (", prose(line.note), ")"));
  const row = ([part, data]) => [element("dt", {}, state("included", part)), element("dd", {}, element("ul", { class: "inline" }, data.map(item)))];
  const count = new Set(lines.map((line) => line.data)).size;
  return element("section", {}, element("details", { open },
    element("summary", {}, element("h3", {}, "What the backups contain"), ` ${count - missing.size} of ${plural(count, "kind")} of data`),
    element("dl", { class: "facts coverage" },
      missing.size > 0 && [element("dt", {}, state("absent", "Not included")), element("dd", {}, element("ul", {}, [...missing].map(missingItem)))],
      [...groupBy(included, (line) => line.part)].map(row))));
}

/** The layers of an archive as boxes, each around the next. */
function layerBoxes(archive) {
  const box = (layers) => {
    const [layer, ...inner] = layers;
    if (!layer) return undefined;
    const details = Object.entries(layer.details ?? {}).map(([name, value]) => `${name}: ${value}`);
    const content = archive.inventory && `${plural(archive.entries, "member")}, ${size(archive.inventory.content_bytes)} of content`;
    const integrity = { absent: "no checksum", unchecked: "not checked" };
    return element("div", { class: "layer" },
      element("strong", {}, layer.format),
      layer.integrity && state(layer.integrity, integrity[layer.integrity]),
      element("div", { class: "quiet small" }, details.join(" · ") || (!layer.integrity && content)),
      box(inner));
  };
  return box(archive.layers ?? []);
}

function archiveDetail(each) {
  const { archive } = each;
  const { members, encrypted } = archive.secrets ?? {};
  const facts = [
    ["Path", element("span", { class: "name" }, archive.source)],
    ["Deleted", each.deleted && "The archive no longer exists. This is what an earlier audit found."],
    ["Backup of", (archive.rules ?? []).map((rules) => rules.title).join("; ")],
    ["Version", each.version],
    ["Taken", each.time && minute(each.time)],
    ["Size", archive.bytes && [size(archive.bytes), archive.bytes >= 1024 && ` (${archive.bytes.toLocaleString("en")} bytes)`]],
    ["Secrets", members > 0 && `${plural(members, "member")} with private keys or tokens; ${encrypted ? "" : "not "}encrypted`],
    ...Object.entries(archive.digests ?? {}).map(([name, digest]) => [name.toUpperCase(), element("code", {}, digest)]),
    ...(archive.compared ?? []).map((each) =>
      ["Compared", `${each.with}: ${each.agrees === undefined ? "not compared: " : ""}${each.meaning}`]),
    ...(archive.relaxed ?? []).map((setting) => ["Relaxed", setting]),
  ].filter(([, value]) => value);
  const findings = findingsOf(each).map((finding) => ({ ...finding, name: undefined }));
  return [
    element("dl", { class: "facts" }, facts.map(([name, value]) => [element("dt", {}, name), element("dd", {}, value)])),
    archive.layers?.length > 0 && element("section", {}, element("h3", {}, "Layers, from the outside in"), layerBoxes(archive)),
    element("section", {}, element("h3", {}, "Findings"), findings.length ? findingList(findings) : element("p", {}, "None.")),
  ];
}

function openArchive(each) {
  openDialog(each.name, [state(each.verdict), ...archiveDetail(each)]);
}

function openDialog(title, content) {
  const dialog = document.getElementById("detail");
  dialog.replaceChildren(
    element("button", { type: "button", class: "close", click: () => dialog.close() }, "Close"),
    element("h2", { id: "detail-name" }, title),
    element("div", {}, content));
  if (!dialog.open) dialog.showModal();
  dialog.scrollTop = 0;
}

/** How many clusters, series or archives have which verdict, or the name of the only one. */
function overview(groups) {
  const results = report.sets ? groups.filter((group) => !group.isUncounted) : groups[0].history;
  if (results.length === 0) return groups.length > 0 && report.sets ? "No backups of a cluster were found." : "No backups were found.";
  if (results.length === 1) return results[0].title ?? results[0].archive.source;
  const counts = [...groupBy(results, (each) => each.verdict)]
    .sort(([one], [other]) => VERDICTS.indexOf(one) - VERDICTS.indexOf(other))
    .map(([verdict, same]) => `${same.length.toLocaleString("en")} ${verdict.replace("-", " ")}`);
  const unchecked = report.unchecked?.length > 0 ? `. Not checked because they do not look like backups: ${plural(report.unchecked.length, "file")}` : "";
  const series = results.filter((each) => each.isSeries).length;
  const others = results.length - series;
  const subjects = [others > 0 && plural(others, report.sets ? "cluster" : "archive"), series > 0 && `${series.toLocaleString("en")} series`];
  return `${subjects.filter(Boolean).join(" and ")}: ${counts.join(", ")}${unchecked}`;
}

/** Names the archives that still have the databases which the restore of a group lacks. */
function lastCopies(group) {
  const archives = (group.lostItems ?? []).filter((loss) => loss.severe).map((loss) => loss.earlier_copy ?? loss.last.archive);
  if (archives.length === 0) return [];
  return ["The missing data was last in ", element("span", { class: "name" }, [...new Set(archives)].join(", ")), ". "];
}

/** The words with which the short report also begins. The message of an audit names the archive, so it stays. */
function leadOf(finding) {
  return (finding.archive && finding.rank.plain_cause) || finding.message;
}

/** Leads to the steps of a group, and unfolds them. */
function stepsLink(index, label) {
  const unfold = () => {
    const details = document.getElementById(`steps-${index}`)?.closest("details");
    if (details) details.open = true;
  };
  return element("a", { href: `#steps-${index}`, click: unfold }, label);
}

/** What to do first: follow the advice of the worst findings, or restore what is left. */
function advice(allGroups) {
  // Series that do not count come last, so the other groups keep their positions.
  const groups = allGroups.filter((group) => !group.isUncounted);
  const timesOf = (parts) => parts.map((part) => part.time).filter((time) => time !== undefined);
  // A chain restores the state of its newest archive, but a cluster is only as recent as its oldest part.
  const restoredTime = (group) => (group.isSeries ? Math.max : Math.min)(...timesOf(group.toRestore));
  const spare = groups.filter((group) => group.losses.length > 0 && timesOf(group.toRestore).length > 0).map((group) => element("li", {},
    element("strong", {}, `${group.title}: use `, element("span", { class: "name" }, group.toRestore.map((each) => each.name).filter(Boolean).join(", "))),
    prose(`The backups are from ${minute(restoredTime(group))}. This loses:`),
    element("ul", {}, group.losses.map((loss) => element("li", {}, prose(loss)))),
    ...lastCopies(group),
    stepsLink(groups.indexOf(group), "How to restore it")));
  const findings = groupFindings(groups.flatMap((group) => group.findings));
  const [errors, warnings] = ["error", "warning"].map((severity) => findings.filter((finding) => finding.severity === severity));
  const isGood = STATES[report.verdict] === "good";
  const step = (group) => element("li", {},
    // The message about a series begins with a file name, which must keep its spelling.
    element("strong", {}, (group.series === undefined ? sentence : prose)(leadOf(group.findings[0]))), archiveOf(group.findings[0]),
    group.findings.length > 1 && ` (and ${group.findings.length - 1 + countUnlisted(group)} more)`, element("div", {}, sentence(group.help)));
  // One step is enough for an archive, because another copy of it will not have the same findings.
  const started = new Set();
  const withNewArchives = (group) => {
    const archiveOrFinding = (finding) => finding.archive ?? finding;
    const findings = group.findings.filter((finding) => !started.has(archiveOrFinding(finding)));
    findings.forEach((finding) => started.add(archiveOrFinding(finding)));
    return { ...group, findings };
  };
  const problems = (errors.length > 0 || isGood ? errors : warnings).map(withNewArchives);
  const steps = problems.filter((group) => group.findings.length > 0).slice(0, 3).map(step);
  return [
    isGood && report.sets && groups.length === 1 &&
      element("p", {}, "A restore loses the changes after the last restore point. ", stepsLink(0, "How to restore it")),
    isGood && report.not_checked && element("p", {}, prose(report.not_checked.join(" "))),
    isGood && warnings.length > 0 && element("p", {}, `${plural(warnings.flatMap((group) => group.findings).length, "warning")}, explained below.`),
    steps.length > 0 && [
      element("h2", {}, "What to do first"),
      element("ol", { class: "steps" }, steps),
      errors.length > steps.length && element("p", {}, `${plural(errors.length - steps.length, "other problem")} below.`),
    ],
    spare.length > 0 && [element("h2", {}, "If you must restore now"), element("ul", { class: "steps" }, spare)],
  ];
}

function groupSection(group, index, groups) {
  const isOnly = groups.length === 1;
  const isSingle = !report.sets && group.history.length === 1;
  // The only note about a series says that its completeness was not checked.
  const shown = group.findings.filter((finding) => finding.severity !== "info" || group.isSeries);
  const findings = !isSingle && shown.length > 0 && element("section", {}, element("h3", {}, "Findings"), findingList(shown));
  const steps = group.steps.length > 0 && element("section", {}, element("details", { class: "optional" },
    element("summary", {}, element("h3", { id: `steps-${index}` }, "How to restore it"), ` ${plural(group.steps.length, "step")}`),
    stepList(group.steps)));
  return element("section", { "aria-labelledby": `group-${index}` },
    element("div", { class: "heading" },
      element("h2", { id: `group-${index}` }, isSingle ? "The archive" : group.title),
      group.verdict && state(group.verdict, group.verdict.replace("-", " ")), isSingle && state(group.history[0].verdict)),
    isSingle && archiveDetail(group.history[0]),
    group.isUncounted && element("p", { class: "quiet" }, prose("This series does not count for the verdict. `--all-series` includes it.")),
    report.sets && pointSection(group, isOnly),
    findings,
    report.sets && group.parts.length > 0 && element("section", {},
      element("h3", {}, group.isSeries ? "The newest backup" : "The newest set"),
      group.isSeries ? partTable("The newest backup", group.parts, "Backup") : partTable("The newest backup of each part", group.parts)),
    group.earlier.length > 0 && element("section", {},
      element("h3", {}, "An earlier set that passed and can be restored instead"),
      partTable("The earlier set", group.earlier)),
    steps,
    group.isSeries && contentTable(group),
    timeLine(group),
    coverageList(group.isSeries ? group.toRestore.slice(-1) : group.parts, isOnly));
}

function showReport() {
  const written = document.querySelector("time");
  written.textContent = minute(Date.parse(written.dateTime));
  const groups = readGroups();
  const glance = report.sets && groups.length === 1 ? [pointFigures(groups[0]), dayStrip(groups[0], true)] : summaryTable(groups);
  document.getElementById("summary").append(element("div", {}, element("p", {}, overview(groups)), glance, advice(groups)));
  // The list of findings shows so few of one archive already.
  const isShown = !report.sets && report.archives.length === 1 && groups[0].findings.length <= MAX_MESSAGES;
  const sections = [...groups.map(groupSection), ...(isShown ? [] : [rowSection(groups)])];
  // With several archives but no clusters, the table of archives is the overview.
  const page = document.getElementById("report");
  page.append(...(report.sets || report.archives.length === 1 ? sections : sections.reverse()));
  // The plain text follows this script. Without scripts, and after an error in them, it stays visible.
  page.className = "loading";
  addEventListener("DOMContentLoaded", () => {
    document.getElementById("text").open = false;
    page.className = "";
  });
  addEventListener("beforeprint", () => {
    for (const details of page.querySelectorAll("section details:not(.optional)")) details.open = true;
  });
}
