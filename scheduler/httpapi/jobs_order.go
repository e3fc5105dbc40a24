package httpapi

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// jobWalk yields jobs with their keys for paging, from the given key on.
type jobWalk = func(from string, yield func(key string, r *record.Job) bool)

// jobPosition is a job's place in a sorted list. A cursor holds the position itself, and not only the job's name, so
// that the next page continues at the same place even if that job has since changed or been removed.
type jobPosition struct {
	rank int64
	job  string
}

// unranked is the rank of a job without a value to sort by. Such jobs come last in both directions.
const unranked = math.MaxInt64

// jobOrder is the order that a request asks for.
type jobOrder struct {
	by      api.JobOrder
	reverse bool
}

func (o jobOrder) compare(a, b jobPosition) int {
	if o.by == api.OrderName && o.reverse {
		return cmp.Compare(b.job, a.job)
	}
	return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.job, b.job))
}

// keyPrefix tells the cursors of different orders apart.
func (o jobOrder) keyPrefix() string { return fmt.Sprintf("%s %t ", o.by, o.reverse) }

func (o jobOrder) key(p jobPosition) string {
	return o.keyPrefix() + strconv.FormatInt(p.rank, 10) + " " + p.job
}

// isStored reports whether jobs are stored in this order. Its cursors are the names of jobs, which have no spaces.
func (o jobOrder) isStored() bool { return o.by == api.OrderName && !o.reverse }

// parseCursor returns the position after which a page begins, or nil for the first page.
func (o jobOrder) parseCursor(paging Paging) (*jobPosition, error) {
	key, err := paging.lastKey()
	if err != nil || key == "" {
		return nil, err
	}
	if o.isStored() && !strings.Contains(key, " ") {
		return &jobPosition{job: key}, nil
	}
	rest, isOfOrder := strings.CutPrefix(key, o.keyPrefix())
	number, job, _ := strings.Cut(rest, " ")
	rank, err := strconv.ParseInt(number, 10, 64)
	if !isOfOrder || err != nil {
		return nil, invalidInput("query.cursor", paging.Cursor,
			"belongs to another order: pass the same sort and reverse for all pages")
	}
	return &jobPosition{rank, job}, nil
}

func filterJobs(jobs jobWalk, isSelected func(*record.Job) bool) jobWalk {
	return func(from string, yield func(string, *record.Job) bool) {
		jobs(from, func(key string, r *record.Job) bool { return !isSelected(r) || yield(key, r) })
	}
}

// sortJobs returns the jobs that follow a position, which may be nil, in an order. It ranks all of them, since any may
// belong on the page.
func (s *handlerDeps) sortJobs(v *engine.View, jobs jobWalk, order jobOrder, after *jobPosition) jobWalk {
	var positions []jobPosition
	jobs("", func(_ string, r *record.Job) bool {
		p := jobPosition{s.rankOf(v, r, order.by), r.Key}
		if order.reverse && p.rank != unranked {
			p.rank = -p.rank
		}
		if after == nil || order.compare(p, *after) > 0 {
			positions = append(positions, p)
		}
		return true
	})
	slices.SortFunc(positions, order.compare)
	return func(_ string, yield func(string, *record.Job) bool) {
		for _, p := range positions {
			if !yield(order.key(p), v.Job(p.job)) {
				return
			}
		}
	}
}

// rankOf returns a number that is lower for jobs that come earlier.
func (s *handlerDeps) rankOf(v *engine.View, r *record.Job, by api.JobOrder) int64 {
	switch by {
	case api.OrderHealth:
		return int64(slices.Index(api.JobHealths(), s.healthOf(v, r)))
	case api.OrderDeploy:
		return newestFirst(v.Deploy(r.Key, r.LastDeploy).GetCreatedAt())
	case api.OrderLastRun:
		return newestFirst(lastRunEnd(r))
	default:
		return 0
	}
}

// newestFirst ranks a time, which is 0 if there is none.
func newestFirst(at int64) int64 {
	if at == 0 {
		return unranked
	}
	return -at
}

func (s *handlerDeps) healthOf(v *engine.View, r *record.Job) api.JobHealth {
	f := s.finder.FactsOf(v, r)
	return attention.JobHealth(r, f, s.finder.OfJob(v, r, f))
}
