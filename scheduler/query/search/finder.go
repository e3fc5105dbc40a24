// Package search finds jobs, agents, tasks, runs and deploys by words.
//
// An Index caches the texts of jobs and runs, and searches a view of the engine. The caller decides which jobs the user
// may see.
package search

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/buildname"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxTasksByID bounds the tasks examined whose IDs start with a word. Only a word that is too short
	// to be useful matches more.
	maxTasksByID = 1000
	// maxDeploys is the approximate number of deploys compared, of the most recently changed jobs.
	maxDeploys = 1500
)

// Query holds the parameters of a search.
type Query struct {
	Words []string              // in lower case; all of them must match
	Sees  func(job string) bool // whether the user may see a job
	Limit int                   // how many matches to return at most
	// Builds returns the texts that identify the builds which a job runs. They change with its tasks.
	Builds func(*record.Job) []string
}

// Match is a record that matches a query.
type Match struct {
	Kind   api.Found
	Record any    // *record.Job, *record.Agent, *record.Task, *record.Run or *record.Deploy
	Reason string // the text that matched, such as "owner: ann@example.com"
}

// Find returns the best matches in a view, best first, and whether there are more.
func (x *Index) Find(v *engine.View, q Query) (found []Match, more bool) {
	f := &finder{Query: q, index: x, view: v}
	f.searchJobs()
	f.searchAgents()
	f.searchTasks()
	f.searchRuns()
	found = make([]Match, len(f.best))
	for i, m := range f.best {
		found[i] = Match{m.kind, m.record, m.bestField.name + ": " + m.bestField.text}
	}
	return found, f.more
}

// finder searches a view for words, and keeps the best matches.
type finder struct {
	Query
	index *Index
	view  *engine.View

	best []match
	more bool
}

// field is a searchable text of a record. One that only describes the record's context, such as a task's
// job, is not enough for a match.
type field struct {
	name, text string
	lower      string // text in lower case
	isContext  bool
	prefixOnly bool // a word must match at the beginning
}

func newField(name, text string) field {
	return field{name: name, text: text, lower: strings.ToLower(text)}
}

// newContextField returns a field of a record's context.
func newContextField(text string) field {
	return field{text: text, lower: strings.ToLower(text), isContext: true}
}

// match is a record found by the search.
type match struct {
	kind      api.Found
	score     int
	at        int64 // newer ones come first among equal scores
	bestField field
	record    any
}

// consider scores a record, and adds it to the results if its fields match all words.
func (f *finder) consider(kind api.Found, rec any, at int64, fields ...field) {
	m := match{kind: kind, at: at, record: rec}
	topScore := 0
	for _, word := range f.Words {
		best := 0
		for _, field := range fields {
			n := quality(field, word)
			best = max(best, n)
			if !field.isContext && n > topScore {
				topScore, m.bestField = n, field
			}
		}
		if best == 0 {
			return
		}
		m.score += best
	}
	if topScore > 0 {
		f.insert(m)
	}
}

// kindOrder is the order of kinds among matches with equal scores.
var kindOrder = []api.Found{api.FoundJob, api.FoundAgent, api.FoundTask, api.FoundRun, api.FoundDeploy}

// insert adds a match to the sorted results, dropping the worst one beyond the limit.
func (f *finder) insert(m match) {
	better := func(a, b match) int {
		if a.score == b.score && a.kind != b.kind {
			return cmp.Compare(slices.Index(kindOrder, a.kind), slices.Index(kindOrder, b.kind))
		}
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(b.at, a.at))
	}
	if len(f.best) == f.Limit {
		f.more = true
		if better(m, f.best[len(f.best)-1]) >= 0 {
			return
		}
	}
	if slices.ContainsFunc(f.best, func(old match) bool { return old.record == m.record }) {
		return
	}
	f.best = f.best[:min(len(f.best), f.Limit-1)]
	i, _ := slices.BinarySearchFunc(f.best, m, func(old, m match) int { return cmp.Or(better(old, m), -1) })
	f.best = slices.Insert(f.best, i, m)
}

// quality returns how well a word matches a field, from 0 (not at all) to 4 (the whole text).
func quality(f field, word string) int {
	text := f.lower
	if f.prefixOnly && !strings.HasPrefix(text, word) {
		return 0
	}
	best := 0
	for from := 0; ; {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return best
		}
		begin, end := from+i, from+i+len(word)
		switch begins, ends := begin == 0 || !isAlphanumeric(text[begin-1]),
			end == len(text) || !isAlphanumeric(text[end]); {
		case end-begin == len(text):
			return 4
		case begins && ends:
			return 3
		case begins:
			best = 2
		default:
			best = max(best, 1)
		}
		from = begin + 1
	}
}

func isAlphanumeric(c byte) bool { return c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c >= 0x80 }

// isHidden reports whether a job is a task job of a workflow, and the query does not name such a job.
func (f *finder) isHidden(job *record.Job) bool {
	return job.GetWorkflow() != "" &&
		!slices.ContainsFunc(f.Words, func(word string) bool { return strings.Contains(word, "--") })
}

// searchJobs searches jobs and their deploys.
func (f *finder) searchJobs() {
	var deployed []*record.Job // jobs with deploys that may match
	for _, j := range f.index.jobTexts(f.view) {
		own, deploys := j.value.text[:j.value.deploysStart], j.value.text[j.value.deploysStart:]
		matchesOwn, matchesText := containsAll(own, f.Words), containsAll(j.value.text, f.Words)
		var builds []field
		if !matchesOwn {
			builds = f.matchingBuilds(j.record)
		}
		isCandidate := matchesText || len(builds) > 0
		if !isCandidate || !f.Sees(j.record.Key) || f.isHidden(j.record) {
			continue
		}
		if matchesOwn || len(builds) > 0 {
			f.consider(api.FoundJob, j.record, 0, append(slices.Clip(j.value.fields), builds...)...)
		}
		if matchesText && f.containsAny(deploys) {
			deployed = append(deployed, j.record)
		}
	}
	slices.SortStableFunc(deployed, func(a, b *record.Job) int { return cmp.Compare(b.UpdatedAt, a.UpdatedAt) })
	compared := 0
	var fields []field
	for _, r := range deployed {
		if compared >= maxDeploys {
			f.more = true
			break
		}
		f.view.Deploys(r.Key, func(d *record.Deploy) bool {
			compared++
			fields = deployFields(append(fields[:0], newContextField(r.Key)), d)
			f.consider(api.FoundDeploy, d, d.CreatedAt, fields...)
			return true
		})
	}
}

// matchingBuilds returns a field for each build of a job that contains a word, or abbreviates a word that is a hash.
func (f *finder) matchingBuilds(job *record.Job) (fields []field) {
	for _, term := range f.Builds(job) {
		build := newField("build", term)
		if f.containsAny(build.lower) {
			fields = append(fields, build)
		}
		for _, word := range f.Words {
			if buildname.Abbreviates(build.lower, word) {
				fields = append(fields, field{name: build.name, text: term, lower: word})
			}
		}
	}
	return fields
}

// containsAll reports whether a text contains all words.
func containsAll(text string, words []string) bool {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

func (f *finder) searchAgents() {
	f.view.Agents(func(a *record.Agent) bool {
		f.consider(api.FoundAgent, a, 0, newField("host", a.Host), newField("id", a.Id))
		return true
	})
}

// searchTasks searches tasks only by selective properties, because there are too many to search all their
// texts.
func (f *finder) searchTasks() {
	for _, word := range f.Words {
		examined := 0
		f.view.Tasks(word, func(t *record.Task) bool {
			if examined++; examined > maxTasksByID || !strings.HasPrefix(t.Id, word) {
				return false
			}
			id := newField("id", t.Id)
			id.prefixOnly = true
			f.considerTask(t, id)
			return true
		})
		if port, err := strconv.ParseUint(word, 10, 32); err == nil && port > 0 {
			f.view.Tasks("", func(t *record.Task) bool {
				if slices.Contains(t.Ports, uint32(port)) {
					f.considerTask(t, newField("port", word))
				}
				return true
			})
		}
		if at := strings.LastIndexByte(word, '/'); at > 0 && f.view.Job(word[:at]) != nil {
			f.view.JobTasks(word[:at], "", func(t *record.Task) bool {
				f.considerTask(t, newField("instance", t.Name()))
				return true
			})
		}
	}
}

func (f *finder) considerTask(t *record.Task, own field) {
	if !f.Sees(t.Job) {
		return
	}
	live := t.CreatedAt
	if t.State.Terminal() {
		live = -1 // after live tasks
	}
	f.consider(api.FoundTask, t, live, own, newContextField(t.Job), newContextField(t.Host))
}

// searchRuns searches runs. For most, it compares only the ID, because their other fields are the same as those
// of the previous run.
func (f *finder) searchRuns() {
	var common *sharedRunText
	var sees, own bool // own: the group or requester contains a word
	var hidden bool    // only the whole ID finds the run
	var rest []string  // words that the ID must contain
	for _, r := range f.index.runTexts(f.view) {
		if common != r.value.common {
			common = r.value.common
			hidden = f.isHidden(f.view.Job(common.job.text))
			sees, own, rest = f.Sees(common.job.text),
				f.containsAny(common.group.lower) || f.containsAny(common.requester.lower), rest[:0]
			for _, word := range f.Words {
				if !strings.Contains(common.group.lower, word) && !strings.Contains(common.requester.lower, word) &&
					!strings.Contains(common.job.lower, word) {
					rest = append(rest, word)
				}
			}
		}
		if hidden && !slices.Contains(f.Words, r.value.id) {
			continue
		}
		if sees && containsAll(r.value.id, rest) && (own || f.containsAny(r.value.id)) {
			f.consider(api.FoundRun, r.record, r.record.CreatedAt,
				field{name: "id", text: r.record.Id, lower: r.value.id}, common.group, common.requester, common.job)
		}
	}
}

// containsAny reports whether a text contains one of the words.
func (f *finder) containsAny(text string) bool {
	for _, word := range f.Words {
		if strings.Contains(text, word) {
			return true
		}
	}
	return false
}
