// Searches the sections of the manual in the browser. The index is fetched on first use.

/** @typedef {{url: string, page: string, heading: string, text: string}} Section */

const maxResults = 30;
const quotedHeadingBoost = 2;
const secondaryPages = /^migrating\/|^reference\/(api\/|cli\.|\w+-(import|api)\.)/;
const stopWords = new Set("a an and are can do does for how i in is it my of on the to what why with".split(" "));

/**
 * The manual's terms for those of other schedulers.
 * @type {[RegExp, string][]}
 */
const synonyms = [
  [/\b(daemon ?set|system job)s?\b/g, "per_agent"],
  [/\b(liveness( ?probe)?|startup ?probe|health-?check)s?\b/g, "health check"],
  [/\breadiness ?probes?\b/g, "ready check"],
  [/\bingress(es)?\b/g, "route load balancer"],
  [/\bconfig ?maps?\b/g, "configuration files"],
  [/\b(stateful ?set|pvc)s?\b/g, "persistent volume"],
  [/\b(hpa|keda|horizontal ?pod ?autoscaler)\b/g, "autoscale"],
  [/\bcronjobs?\b/g, "cron"],
  [/\bvirtualenvs?\b/g, "virtual environment"],
  [/\binit ?containers?\b/g, "setup"],
  [/\breplicas?\b/g, "instances"],
  [/\bnode ?selectors?\b/g, "constraints"],
  [/\bcordon\b/g, "freeze"],
  [/\b(pre-?deploy|release phase)\b/g, "update.before"],
];

const root = new URL("..", import.meta.url);
const input = /** @type {HTMLInputElement} */ (document.querySelector("header input"));
const results = /** @type {HTMLElement} */ (document.getElementById("search-results"));

/** @type {Promise<Section[]> | undefined} */
let index;

/**
 * Returns a pattern for each word of a query. It matches the start of words, without the query's inflection.
 * @param {string} query
 */
function patternsOf(query) {
  const words = query.toLowerCase().split(/[\s?"'`,]+/).filter(Boolean);
  const terms = words.filter((word) => !stopWords.has(word));
  return (terms.length > 0 ? terms : words).map((word) => {
    const stem = word.replace(/(?<=^[a-z]{4,})(ing|ed|es|e|s)$/, "");
    return new RegExp("(?<![a-z])" + stem.replace(/[^\w\s]/g, "\\$&"), "gi");
  });
}

/**
 * Returns a section's relevance, or 0 unless it has all terms. Headings count most, and long sections less. So do
 * the pages that mention every topic: those about migrating, and the generated references.
 * @param {Section} section
 * @param {RegExp[]} patterns
 */
function scoreOf(section, patterns) {
  const scores = patterns.map((pattern) => {
    const [heading, page, text] = [section.heading, section.page, section.text].map((s) => s.match(pattern)?.length ?? 0);
    return 2 * Math.sign(heading) + Math.sign(page) + (3 * text) / (text + 1 + section.text.length / 1500);
  });
  return scores.includes(0) ? 0 : scores.reduce((a, b) => a + b, 0) * (secondaryPages.test(section.url) ? 0.7 : 1);
}

/**
 * Returns the factor for a section's score. Somebody who types several words of a heading wants that section.
 * @param {Section} section
 * @param {string} query
 */
function boostOf(section, query) {
  const phrase = query.trim().toLowerCase();
  const quotesHeading = phrase.includes(" ") && section.heading.toLowerCase().includes(phrase);
  return quotesHeading ? quotedHeadingBoost : 1;
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {...(Node | string)} children
 */
function element(tag, ...children) {
  const e = document.createElement(tag);
  e.append(...children);
  return e;
}

/**
 * Returns a link to a section, and an excerpt with the terms highlighted.
 * @param {Section} section
 * @param {RegExp[]} patterns
 */
function describe({ url, page, heading, text }, patterns) {
  const link = element("a", page === heading ? page : `${page} › ${heading}`);
  link.href = new URL(url, root).href;
  const any = new RegExp(`((?:${patterns.map((p) => p.source).join("|")})[a-z]*)`, "i");
  const start = text.lastIndexOf(" ", text.search(any) - 60) + 1;
  const parts = text.slice(start, start + 220).split(any);
  return [link, element("p", ...parts.map((part, i) => (i % 2 ? element("mark", part) : part)), "…")];
}

async function search() {
  index ??= fetch(new URL("assets/search.json", root)).then((response) => response.json());
  const sections = await index.catch(() => (index = undefined));
  const patterns = patternsOf(input.value);
  const translated = patternsOf(synonyms.reduce((q, [term, ours]) => q.replace(term, ours), input.value.toLowerCase()));
  const found = (sections ?? [])
    .map((section) => {
      const relevance = Math.max(scoreOf(section, patterns), scoreOf(section, translated));
      return { section, score: relevance * boostOf(section, input.value) };
    })
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score);
  const count = `${found.length || "No"} ${found.length === 1 ? "result" : "results"}`;
  results.replaceChildren(
    element("h1", sections ? count : "The search index could not be loaded"),
    found.length > maxResults ? element("p", `These are the best ${maxResults}. Add words to find the others.`) : "",
    ...found.slice(0, maxResults).flatMap(({ section }) => describe(section, [...patterns, ...translated])),
  );
  results.hidden = patterns.length === 0;
  scrollTo(0, 0);
}

input.addEventListener("input", search);
input.form?.addEventListener("submit", (event) => {
  event.preventDefault();
  search().then(() => results.querySelector("a")?.focus());
});
results.addEventListener("click", ({ target }) => {
  if (target instanceof HTMLAnchorElement) { // so that Back returns to the results
    history.replaceState(null, "", `?${new URLSearchParams({ q: input.value })}`);
  }
  results.hidden = target instanceof HTMLAnchorElement && target.pathname === location.pathname;
});
addEventListener("keydown", (event) => {
  if (event.key === "/" && event.target !== input) {
    event.preventDefault();
    input.select();
  }
});
input.value = new URLSearchParams(location.search).get("q") ?? "";
if (input.value) search();
