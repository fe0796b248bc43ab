// A table of any number of rows that can be searched, filtered and sorted. Only the rows in sight are in the page.

/** More rows are not printed. */
const MAX_PRINTED = 1000;

class RowTable {
  #rows = [];
  #columns = [];
  #first = 0;
  #active = 0;
  #height = 42;
  #isPrinting = false;

  /** `open` is called with the row that was chosen. */
  constructor(label, open) {
    this.open = open;
    this.head = element("thead");
    this.body = element("tbody");
    this.table = element("table", {}, this.head, this.body);
    // Its padding takes the place of the rows that are not in the page.
    this.space = element("div", {}, this.table);
    const keydown = (event) => this.#move(event);
    this.region = element("div", { class: "rows scroller", role: "region", "aria-label": label, keydown }, this.space);
    this.region.addEventListener("scroll", () => this.#firstInSight() !== this.#first && this.#draw(), { passive: true });
    this.note = element("p", { class: "printed" });
    new ResizeObserver(() => this.#draw()).observe(this.region);
    addEventListener("beforeprint", () => {
      this.note.textContent = this.#rows.length > MAX_PRINTED ? `Only the first ${MAX_PRINTED} rows are printed.` : "";
      this.#isPrinting = true;
      this.#draw();
    });
    addEventListener("afterprint", () => {
      this.#isPrinting = false;
      this.#draw();
    });
  }

  show(head, columns, rows) {
    this.head.replaceChildren(head);
    [this.#columns, this.#rows, this.#active] = [columns, rows, 0];
    this.table.setAttribute("aria-rowcount", rows.length + 1);
    this.region.scrollTop = 0;
    this.#draw();
  }

  /** Ten rows above the visible ones, in steps of ten, so that a short way scrolls without drawing. */
  #firstInSight() {
    return Math.max(0, Math.floor(this.region.scrollTop / this.#height / 10) - 1) * 10;
  }

  #draw() {
    const first = this.#isPrinting ? 0 : this.#firstInSight();
    const count = this.#isPrinting ? MAX_PRINTED : Math.ceil(this.region.clientHeight / this.#height) + 30;
    const hadFocus = this.body.contains(document.activeElement);
    const end = Math.min(this.#rows.length, first + count);
    this.#first = first;
    this.#active = Math.max(first, Math.min(this.#active, end - 1));
    const rows = this.#rows.slice(first, end).map((row, index) => this.#row(row, first + index));
    this.body.replaceChildren(...rows);
    this.space.style.paddingBlock = `${first * this.#height}px ${(this.#rows.length - end) * this.#height}px`;
    const height = rows.length > 0 && (rows.at(-1).getBoundingClientRect().bottom - rows[0].getBoundingClientRect().top) / rows.length;
    if (height && Math.abs(height - this.#height) > 0.1 && !this.#isPrinting) {
      this.#height = height;
      this.#draw();
    }
    if (hadFocus) this.#focus();
  }

  #row(row, index) {
    const cell = (column) => {
      const shown = column.text(row);
      const tabindex = index === this.#active ? 0 : -1;
      const open = () => {
        this.#active = index;
        this.open(row);
      };
      return element("td", { class: column.extra && "extra", title: printable(shown) },
        column.opens ? element("button", { type: "button", class: "link", tabindex, click: open }, column.isProse ? prose(shown) : shown)
          : column.isState ? state(shown) : shown);
    };
    return element("tr", { "aria-rowindex": index + 2 }, this.#columns.map(cell));
  }

  #focus() {
    this.body.querySelector("[tabindex='0']")?.focus({ preventScroll: true });
  }

  /** The arrow keys go from row to row, so that the tab key leaves the table. */
  #move(event) {
    const page = Math.floor(this.region.clientHeight / this.#height) - 2;
    const steps = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity };
    if (!(event.key in steps) || !this.body.contains(event.target)) return;
    event.preventDefault();
    this.#active = Math.max(0, Math.min(this.#rows.length - 1, this.#active + steps[event.key]));
    const [top, room] = [this.#active * this.#height, this.region.clientHeight - 2 * this.#height];
    this.region.scrollTop = Math.max(top - room, Math.min(this.region.scrollTop, top));
    this.#draw();
    this.#focus();
  }
}

/**
 * What the table can show. A column has a title, the text of its cells, and perhaps the values to sort by. The first column is the
 * one to filter by.
 */
function tableViews(groups) {
  const known = new Map(groups.flatMap((group) => group.history.map((each) => [each.archive, each])));
  const archives = report.archives.map((archive) => known.get(archive) ?? backup(archive));
  // The other findings of a set repeat those of its archives.
  const isOfSet = (finding) => !finding.archive && finding.rank.is_of_audit;
  const ofSets = groups.flatMap((group) => group.findings.filter(isOfSet).map((finding) => ({ ...finding, name: group.title })));
  const layers = (row) => (row.archive.layers ?? []).map((layer) => layer.format).join(" → ");
  const rank = (row) => SEVERITIES.indexOf(row.severity);
  const bytes = (row) => row.archive.bytes ?? 0;
  return [
    {
      title: "Archives",
      rows: archives,
      open: openArchive,
      more: (row) => [row.archive.source, row.version, ...Object.values(row.archive.digests ?? {})].join(" "),
      columns: [
        { title: "Result", width: "10.5rem", isState: true, text: (row) => row.verdict, order: (row) => VERDICTS.indexOf(row.verdict) },
        { title: "Name", text: (row) => row.name, opens: true },
        { title: report.sets && !report.series ? "Part" : "Backup of", width: "10rem", extra: true, text: (row) => row.part },
        { title: "Taken", width: "13.5rem", extra: true, text: (row) => minute(row.time), order: (row) => row.time ?? 0 },
        { title: "Size", width: "7rem", extra: true, text: (row) => (row.verdict === "unreadable" ? "–" : size(bytes(row))), order: bytes },
        { title: "Layers", width: "11rem", extra: true, text: layers },
      ],
    },
    {
      title: "Findings",
      rows: [...ofSets, ...archives.flatMap(findingsOf)],
      open: openFinding,
      more: (row) => [row.archive?.source, text(row.entry ?? ""), row.help].join(" "),
      columns: [
        { title: "Severity", width: "7.5rem", isState: true, text: (row) => row.severity, order: rank },
        { title: "Finding", text: (row) => row.message, opens: true, isProse: true },
        { title: "Archive", width: "20rem", extra: true, text: (row) => row.name },
        { title: "Code", width: "14rem", extra: true, text: (row) => row.code },
      ],
    },
  ];
}

function openFinding(finding) {
  const archive = finding.archive && element("p", {}, "Archive: ", archiveLink(backup(finding.archive)));
  openDialog(finding.code || "Finding", [findingList([finding]), archive]);
}

function rowSection(groups) {
  const views = tableViews(groups);
  let [view, sorted, isDescending] = [views[0], undefined, false];
  const table = new RowTable("Archives and findings", (row) => view.open(row));
  const search = element("input", { type: "search", input: () => show() });
  const filter = element("select", { change: () => show() });
  const filterTitle = element("span");
  const count = element("p", { role: "status", class: "quiet" });

  const heading = (column) => {
    const sort = () => {
      [isDescending, sorted] = [sorted === column && !isDescending, column];
      show();
      table.head.querySelector("[aria-sort] button").focus();
    };
    const direction = sorted === column ? (isDescending ? "descending" : "ascending") : undefined;
    const arrow = direction && element("span", { "aria-hidden": "true" }, isDescending ? " ↓" : " ↑");
    const made = element("th", { scope: "col", class: column.extra && "extra", "aria-sort": direction },
      element("button", { type: "button", click: sort }, column.title, arrow));
    if (column.width) made.style.width = column.width;
    return made;
  };
  const show = () => {
    const words = search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const [kind] = view.columns;
    const texts = (row) => [...view.columns.map((column) => column.text(row)), view.more(row)];
    const searched = (row) => (row.searched ??= texts(row).join("\n").toLowerCase());
    const rows = view.rows.filter((row) =>
      (filter.value === "" || kind.text(row) === filter.value) && words.every((word) => searched(row).includes(word)));
    if (sorted) {
      const value = sorted.order ?? sorted.text;
      const compare = (one, other) => (one < other ? -1 : Number(one > other)) * (isDescending ? -1 : 1);
      rows.sort((one, other) => compare(value(one), value(other)));
    }
    count.textContent = `${rows.length.toLocaleString("en")} of ${view.rows.length.toLocaleString("en")} ${view.title.toLowerCase()}`;
    table.show(element("tr", { "aria-rowindex": 1 }, view.columns.map(heading)), view.columns, rows);
  };
  const choose = (chosen) => {
    [view, sorted, isDescending] = [chosen, chosen.columns[0], false];
    const [kind] = view.columns;
    filterTitle.textContent = kind.title;
    const options = ["", ...new Set(view.rows.map(kind.text))];
    filter.replaceChildren(...options.map((value) => element("option", { value }, value || "All")));
    show();
  };
  const choice = (each) => element("label", {},
    element("input", { type: "radio", name: "view", checked: each === view, change: () => choose(each) }), each.title);
  choose(view);
  // An audit has its table of days, so this one is folded.
  return element("section", { "aria-labelledby": "rows" }, element("details", { open: !report.sets, class: "optional" },
    element("summary", {}, element("h2", { id: "rows" }, "All archives and findings")),
    element("div", { class: "controls" },
      element("fieldset", {}, element("legend", {}, "Show"), views.map(choice)),
      element("label", { class: "search" }, element("span", {}, "Search (rows with all words)"), search),
      element("label", {}, filterTitle, filter)),
    count, table.note, table.region));
}
