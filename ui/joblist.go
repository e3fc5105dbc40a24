package ui

import (
	"cmp"
	"fmt"
	"html/template"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const (
	// stateAttention is the filter for all jobs that have problems.
	stateAttention = "attention"
)

// jobList is a page of the list of jobs, with the filters and the order in its address.
type jobList struct {
	list[api.Job]
	Starred []api.Job // always shown first, regardless of filters
	// Others are the repositories, deploy groups and agents that the start page counts with these jobs.
	Others []api.Impact

	Team, Stage, Name, Kind string
	State                   string // a health, stateAttention, or a status
	Sort                    api.JobOrder
	Reverse                 bool

	query url.Values
}

// jobsPath returns the address of the list of a team's jobs that have a health. Either may be "".
func jobsPath(team string, health api.JobHealth) string {
	query := url.Values{}
	if team != "" {
		query.Set("team", team)
	}
	if health != "" {
		query.Set("state", string(health))
	}
	return strings.TrimSuffix("/ui/jobs?"+query.Encode(), "?")
}

func (v *visit) loadJobList() (string, any, error) {
	l := &jobList{
		Team: v.query("team"), Stage: v.query("stage"), Name: v.query("name"), Kind: v.query("kind"),
		State: v.query("state"), Sort: api.JobOrder(v.query("sort")), Reverse: v.query("reverse") == "true",
		query: v.r.URL.Query(),
	}
	var err error
	l.list, err = readPage(v, "cursor", rowsPerPage, v.jobReader(l.filter()))
	if err != nil {
		return "", nil, err
	}
	l.nameErrorsByInput()
	if v.r.URL.RawQuery == "" {
		l.loadStarred(v)
	}
	return "Jobs", l, l.loadOthers(v)
}

// jobReader reads the jobs that a filter selects.
func (v *visit) jobReader(f client.JobFilter) pageReader[api.Job] {
	return func(cursor string, limit int) (*api.Page[api.Job], error) {
		f.Cursor, f.Limit = cursor, limit
		return v.Jobs(v.ctx(), f)
	}
}

// listedJob returns a job as lists have it, or false if it is gone or hidden. Unlike a read of the job, that is not
// audited as a denied request.
func (v *visit) listedJob(key string, recentRuns bool) (api.Job, bool) {
	team, stage, _ := api.JobKey(key).Split()
	jobs, _ := readAll(v.jobReader(client.JobFilter{Team: team, Stage: stage, Name: key, RecentRuns: recentRuns}))
	i := slices.IndexFunc(jobs, func(j api.Job) bool { return j.Job == key })
	if i < 0 {
		return api.Job{}, false
	}
	return jobs[i], true
}

// nameErrorsByInput gives errors about the API's parameters the names of the page's filters.
func (l *jobList) nameErrorsByInput() {
	for parameter, input := range map[string]string{"status": "state", "match": "name"} {
		if message, ok := l.Invalid[parameter]; ok {
			l.Invalid[input] = message
			delete(l.Invalid, parameter)
		}
	}
}

func (l *jobList) filter() client.JobFilter {
	f := client.JobFilter{
		Team: l.Team, Stage: l.Stage, Match: l.Name, Kind: api.Kind(l.Kind), Sort: l.Sort, Reverse: l.Reverse,
		RecentRuns: true,
	}
	switch health := api.JobHealth(l.State); {
	case l.State == stateAttention:
		f.Attention = true
	case slices.Contains(api.JobHealths(), health):
		f.Health = health
	default:
		f.Status = l.State
	}
	return hideTaskJobs(f)
}

func (l *jobList) loadStarred(v *visit) {
	for _, key := range v.starred() {
		if i := slices.IndexFunc(l.Listed, func(j api.Job) bool { return j.Job == key }); i >= 0 {
			l.Starred = append(l.Starred, l.Listed[i])
			continue
		}
		if j, ok := v.listedJob(key, true); ok {
			l.Starred = append(l.Starred, j)
		}
	}
}

// loadOthers completes the list that a count of the start page links to.
func (l *jobList) loadOthers(v *visit) error {
	health := api.JobHealth(l.State)
	mayHaveOthers := health == api.HealthFailedChange || health == api.HealthAtRisk
	isNarrowed := cmp.Or(l.Stage, l.Name, l.Kind) != ""
	if !mayHaveOthers || isNarrowed || len(l.Invalid) > 0 {
		return nil
	}
	summary, err := v.TeamSummary(v.ctx(), l.Team)
	if err != nil {
		return err
	}
	l.Others = slices.DeleteFunc(summary.Impacts, func(i api.Impact) bool {
		return i.Cause.Job != "" || i.Health() != health
	})
	return nil
}

// IsFiltered reports whether the list may leave out jobs.
func (l *jobList) IsFiltered() bool { return cmp.Or(l.Team, l.Stage, l.Name, l.Kind, l.State) != "" }

// States returns the values that the list can be filtered by. A bookmark may have a status that is not a health.
func (l *jobList) States() (all []string) {
	for _, h := range api.JobHealths() {
		all = append(all, string(h))
	}
	if l.State != "" && l.State != stateAttention && !slices.Contains(all, l.State) {
		all = append(all, l.State)
	}
	return all
}

// sortHeading is the heading of a column that the list can be sorted by.
type sortHeading struct {
	Label, Path string
	Direction   string // as in aria-sort; "" unless the list is sorted by this column
}

// Heading links to the first page of the list in an order, or in its reverse if the list already has that order.
func (l *jobList) Heading(order api.JobOrder, label string) sortHeading {
	h := sortHeading{Label: label}
	query := url.Values{"sort": {string(order)}}
	for _, filter := range []string{"team", "stage", "name", "kind", "state"} {
		if value := l.query.Get(filter); value != "" {
			query.Set(filter, value)
		}
	}
	if order == cmp.Or(l.Sort, api.OrderName) {
		h.Direction = "descending" // the worst or the newest first
		if ascends := (order == api.OrderName) != l.Reverse; ascends {
			h.Direction = "ascending"
		}
		if !l.Reverse {
			query.Set("reverse", "true")
		}
	}
	h.Path = "/ui/jobs?" + query.Encode()
	return h
}

// runStrip shows a linked mark for each recent run of a job, with the newest on the right.
func runStrip(j api.Job) template.HTML {
	recent := j.RecentRuns
	if recent == nil || len(recent.Runs) == 0 && !recent.Incomplete {
		return ""
	}
	var b strings.Builder
	b.WriteString(`<span class="strip">`)
	if recent.Incomplete {
		fmt.Fprintf(&b, `<a href="%s" title="Older runs could not be loaded">…</a>`,
			template.HTMLEscapeString(pathOf("ui/jobs", j.Job, "runs")))
	}
	for _, r := range slices.Backward(recent.Runs) {
		fmt.Fprintf(&b, `<a class="state %s" href="%s" title="%s" aria-label="%[3]s"></a>`, workflowTaskTone(r.State),
			template.HTMLEscapeString(pathOf("ui/jobs", j.Job, "runs", r.ID)),
			template.HTMLEscapeString(recentRunTitle(r)))
	}
	return template.HTML(b.String() + "</span>")
}

func recentRunTitle(r api.RecentRun) string {
	title := r.CreatedAt.UTC().Format("2006-01-02 15:04 MST")
	if r.Interval != nil {
		title = r.Interval.Label()
	}
	title += ": " + r.State
	if took := elapsed(r.StartedAt, r.EndedAt); took != "" {
		title += " after " + took
	}
	return title
}
