// What the checks of all pages need.

const problems = [];

function check(isTrue, problem) {
  if (!isTrue) problems.push(problem);
}

const one = (selector) => document.querySelector(selector);
const all = (selector) => [...document.querySelectorAll(selector)];
const rows = () => all(".rows tbody tr");

function choose(control, value) {
  control.value = value;
  control.dispatchEvent(new Event("input"));
  control.dispatchEvent(new Event("change"));
}

/** Leaves nothing but the problems in the page. */
async function finish() {
  if (window.axe) {
    const { violations } = await axe.run(document);
    for (const { id, impact, help, nodes } of violations.filter(({ impact }) => ["serious", "critical"].includes(impact))) {
      problems.push(`${impact}: ${id}: ${help}: ${nodes[0].html}`);
    }
  }
  const result = document.createElement("pre");
  result.id = "problems";
  result.textContent = problems.join("\n");
  document.documentElement.replaceChildren(result);
}
