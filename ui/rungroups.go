package ui

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
)

// runGroupsRoute is the list of all run groups of a job.
const runGroupsRoute = jobRoute + "/run-groups"

// groupRow is a run group in a list.
type groupRow struct {
	api.RunGroup
	// IsPast is set if only history has the group. The row then has no counts, which take reading all its runs.
	IsPast bool
}

// groupList is a page of a job's run groups.
type groupList struct {
	list[groupRow]
	Job, Name string
}

// groupFinder finds the groups of the page's job, each once.
type groupFinder struct {
	*visit
	live []groupRow
	seen map[string]bool
}

func (v *visit) newGroupFinder() (*groupFinder, error) {
	live, err := readAll(func(string, int) (*api.Page[api.RunGroup], error) { return v.RunGroups(v.ctx(), v.job()) })
	f := &groupFinder{visit: v, seen: map[string]bool{}}
	for _, g := range live {
		f.live, f.seen[g.Group] = append(f.live, groupRow{RunGroup: g}), true
	}
	return f, err
}

// pastGroupsOf returns the groups of runs that it has not seen yet.
func (f *groupFinder) pastGroupsOf(runs []api.Run) (rows []groupRow) {
	for _, r := range runs {
		isOfWorkflow := r.Part != nil // its group only stands for the workflow's run
		if r.Group == "" || isOfWorkflow || f.seen[r.Group] {
			continue
		}
		f.seen[r.Group] = true
		rows = append(rows, groupRow{api.RunGroup{Job: r.Job, Group: r.Group, EndedAt: r.EndedAt}, true})
	}
	return rows
}

// read is a pageReader of the live groups, followed by those in history. History has no list of groups, so each is
// listed where its last run is.
func (f *groupFinder) read(cursor string, limit int) (*api.Page[groupRow], error) {
	const runsPerRead = 200
	cursor, isPast := strings.CutPrefix(cursor, pastCursor)
	if !isPast {
		return continueInHistory(sliceReader(f.live)(cursor, limit))
	}
	runs, err := f.PastRuns(f.ctx(), api.HistoryFilter{Job: f.job(), Cursor: cursor, Limit: runsPerRead})
	if err != nil {
		return endWithoutHistory[groupRow](err)
	}
	page := &api.Page[groupRow]{Items: f.pastGroupsOf(runs.Items), Next: pastCursorOf(runs.Next)}
	if f.query("cursor") != "" {
		page.Items = slices.DeleteFunc(page.Items, f.isOnEarlierPage)
	}
	return page, nil
}

// isOnEarlierPage reports whether a group has a later run than the one at which it was found.
func (f *groupFinder) isOnEarlierPage(g groupRow) bool {
	last, _, _ := readSample(1, func(cursor string, limit int) (*api.Page[api.Run], error) {
		filter := api.HistoryFilter{Job: g.Job, Group: g.Group, Cursor: cursor, Limit: limit}
		return withoutExtent(f.PastRuns(f.ctx(), filter))
	})
	isKnown := len(last) > 0 && last[0].EndedAt != nil && g.EndedAt != nil // if not, it is better listed twice
	return isKnown && last[0].EndedAt.After(*g.EndedAt)
}

func (v *visit) loadGroupList() (string, any, error) {
	finder, err := v.newGroupFinder()
	if err != nil {
		return "", nil, err
	}
	l := &groupList{Job: v.job(), Name: v.query("name")}
	l.list, err = readPage(v, "cursor", rowsPerPage,
		filtered(finder.read, func(g groupRow) bool { return match.Text(l.Name, g.Group) }))
	return "Run groups of " + v.job(), l, err
}

// maxGroupsShown is how many groups a page of runs lists.
const maxGroupsShown = 20

// latestGroups returns the groups for a page of runs: the live ones, and those of its runs.
func (v *visit) latestGroups(runs list[api.Run]) (list[groupRow], error) {
	finder, err := v.newGroupFinder()
	if isNotFound(err) { // the job was removed
		err = nil
	}
	rows := append(finder.live, finder.pastGroupsOf(runs.Listed)...)
	l := list[groupRow]{Listed: rows[:min(len(rows), maxGroupsShown)]}
	mayHaveEarlier := len(rows) > 0 && !runs.IsComplete()
	if len(rows) > maxGroupsShown || mayHaveEarlier {
		l.Links = []nextStep{{"All groups", pathOf("ui/jobs", v.job(), "run-groups")}}
	}
	return l, err
}
