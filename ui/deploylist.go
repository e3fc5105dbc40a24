package ui

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// deployList is a page of all deploys of a job.
type deployList struct {
	list[api.Deploy]
	Job string
}

func (v *visit) loadDeployList() (string, any, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return "", nil, err
	}
	l := &deployList{Job: j.Job}
	l.list, err = readPage(v, "cursor", rowsPerPage, func(cursor string, limit int) (*api.Page[api.Deploy], error) {
		cursor, isPast := strings.CutPrefix(cursor, pastCursor)
		if !isPast {
			return continueInHistory(v.Deploys(v.ctx(), j.Job, limit, cursor))
		}
		// Earlier deploys are those of a removed job with the same name.
		filter := api.HistoryFilter{Job: j.Job, From: j.CreatedAt, Cursor: cursor, Limit: limit}
		past, err := v.PastDeploys(v.ctx(), filter)
		if err != nil {
			return endWithoutHistory[api.Deploy](err)
		}
		isLive := func(d api.Deploy) bool { return !d.Archived }
		return &api.Page[api.Deploy]{Items: slices.DeleteFunc(past.Items, isLive), Next: pastCursorOf(past.Next)}, nil
	})
	return "Deploys of " + j.Job, l, err
}

// maxDeploysShown is how many deploys the page of a job lists.
const maxDeploysShown = 10

// latestDeploys returns the deploys for the page of a job.
func (v *visit) latestDeploys() (l list[deployChanges], err error) {
	deploys, _, err := readSample(maxDeploysShown, func(cursor string, limit int) (*api.Page[api.Deploy], error) {
		return v.Deploys(v.ctx(), v.job(), limit, cursor)
	})
	if err != nil {
		return l, err
	}
	if len(deploys) > 0 && int(deploys[0].Number) > len(deploys) { // they are numbered from 1
		l.Links = []nextStep{{"All deploys", pathOf("ui/jobs", v.job(), "deploys")}}
	}
	l.Listed, err = v.diffDeploys(deploys)
	return l, err
}
