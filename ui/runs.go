package ui

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const runRoute = jobRoute + "/runs/{run}"

// runList is a page of a job's runs.
type runList struct {
	list[api.Run]
	Job, Path string
	State     string
	Group     *api.RunGroup  // the selected group, or nil
	Groups    list[groupRow] // newest first; set if no group is selected
	Allowed   api.Actions    // of the job; set if no group is selected
	causes
}

// putFailuresFirst moves the failures of the group from all pages to the top of the first one.
func (l *runList) putFailuresFirst(firstPage bool) {
	l.Listed = slices.DeleteFunc(l.Listed, func(r api.Run) bool {
		return slices.ContainsFunc(l.Group.Failures, func(failed api.Run) bool { return failed.ID == r.ID })
	})
	if firstPage {
		l.Listed = slices.Concat(l.Group.Failures, l.Listed)
	}
}

// runReader reads the runs of the page's job, and then those that only history has and that ended since a time.
func (v *visit) runReader(f client.RunFilter, since time.Time) pageReader[api.Run] {
	return func(cursor string, limit int) (*api.Page[api.Run], error) {
		f.Cursor, f.Limit = cursor, limit
		page, err := v.RunsAndPast(v.ctx(), v.job(), f, since)
		if err != nil {
			return nil, err
		}
		return &page.Page, page.HistoryErr
	}
}

func (v *visit) loadRunList() (_ string, _ any, err error) {
	l := &runList{Job: v.job(), Path: pathOf("ui/jobs", v.job()), State: v.query("state")}
	group := v.query("group")
	read := v.runReader(client.RunFilter{State: l.State, Group: group}, time.Time{})
	l.list, err = readPage(v, "cursor", rowsPerPage, read)
	if isNotFound(err) && group != "" { // Search finds the groups of removed jobs
		filter := api.HistoryFilter{Job: v.job(), Group: group, States: strings.Fields(l.State), Limit: rowsPerPage}
		l.list, err = readHistory(v.ctx(), v, "cursor", filter, v.PastRuns)
	}
	if err != nil {
		return "", nil, err
	}
	if group == "" {
		if j, err := optional(v, v.Job, v.job()); err == nil { // the runs are useful without a button
			l.Allowed = j.Actions
		}
		l.Groups, err = v.latestGroups(l.list)
		return "Runs of " + v.job(), l, err
	}
	l.Group, err = v.RunGroup(v.ctx(), v.job(), group)
	if err == nil && l.State == "" {
		l.putFailuresFirst(v.query("cursor") == "")
	}
	return group, l, err
}

type runPage struct {
	*api.Run
	Path, JobPath string
	Tasks         list[api.Task] // its attempts, the last one first
	*causes
	Problems []problem
}

func (s *Server) addRunPages() {
	s.addPage(jobRoute+"/runs", "runs", (*visit).loadRunList)
	s.addPage(runGroupsRoute, "rungroups", (*visit).loadGroupList)
	s.addPage(runRoute, "run", func(v *visit) (string, any, error) {
		r, err := v.runOrPast(v.job(), v.arg("run"))
		if err != nil {
			return "", nil, err
		}
		if workflowRun := v.loadWorkflowRun(r); workflowRun != nil {
			v.loadRunDetails(workflowRun)
			return r.ID, workflowRun, nil
		}
		p := &runPage{Run: r, Path: pathOf("ui/jobs", v.job(), "runs", r.ID), JobPath: pathOf("ui/jobs", v.job())}
		p.Tasks = v.attemptsOf(r)
		p.Problems = runProblems(r, p.Tasks.Listed)
		p.causes = causesOf(p.Problems)
		return r.ID, p, nil
	})
}

// attemptsOf returns the tasks of a run, the last one first. Only history has the earlier ones.
func (v *visit) attemptsOf(r *api.Run) (l list[api.Task]) {
	if r.Attempts > 1 {
		ctx, cancel := context.WithTimeout(v.ctx(), optionalTimeout)
		defer cancel()
		var err error
		filter := api.HistoryFilter{Job: r.Job, Run: r.ID, From: r.CreatedAt, Limit: rowsPerPage}
		if l, err = readHistory(ctx, v, "cursor", filter, v.PastTasks); err != nil {
			l.lacksHistory(problemText(err))
		}
		l.Listed = slices.DeleteFunc(l.Listed, func(t api.Task) bool { return t.ID == r.Task })
	}
	if r.Task != "" && v.query("cursor") == "" {
		if t, err := v.taskOrPast(r.Task); err == nil { // otherwise, the task is neither live nor in history
			l.Listed = append(l.Listed, *t)
		}
	}
	slices.SortFunc(l.Listed, func(a, b api.Task) int { return b.Attempt - a.Attempt })
	return l
}
