addEventListener("load", async () => {
  check(one("h1").textContent === "Failed", "the verdict is not on top");
  check(one(".steps li") !== null, "the first step is missing");
  check(all(".layer").length === 2, "the layers are not drawn");
  check(one(".findings").textContent.includes("gzip/checksum"), "the finding is missing");
  check(all(".findings dt").some((term) => term.textContent === "Why it matters"), "the finding is not explained");
  check(all(".coverage li").length > 5, "the coverage is missing");
  await finish();
});
