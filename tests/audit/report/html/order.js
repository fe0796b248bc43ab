addEventListener("load", async () => {
  const steps = all(".steps li").map((step) => step.textContent);
  check(steps.length === 2, `there are ${steps.length} steps`);
  check(steps[0].includes("app-2020-01-03"), "the failed archive is not the first step");
  check(steps[1].includes("app-2020-01-02"), "the inconclusive archive is not the second step");
  const hasDateOfName = (row) => /(?<!app-)2020-01-0[23]/.test(row.textContent);
  check(rows().length === 2 && rows().every(hasDateOfName), "a date is not from the name");
  await finish();
});
