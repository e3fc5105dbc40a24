package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/usagereport"
)

// period is a choice of how far back usage is shown.
type period struct {
	Name   string
	Chosen bool
	length time.Duration
}

// periods returns the choices, and the start of the one in the page's address.
func (v *visit) periods(byDefault string) (all []period, from time.Time) {
	const day = 24 * time.Hour
	all = []period{{Name: "hour", length: time.Hour}, {Name: "day", length: day}, {Name: "week", length: 7 * day},
		{Name: "month", length: 30 * day}}
	indexOf := func(name string) int { return slices.IndexFunc(all, func(p period) bool { return p.Name == name }) }
	i := indexOf(v.query("period"))
	if i < 0 {
		i = indexOf(byDefault)
	}
	all[i].Chosen = true
	return all, time.Now().Add(-all[i].length)
}

// jobUsage is the past usage on a job's page.
type jobUsage struct {
	Periods     []period
	Charts      []chart // none if no task has run
	MoreDeploys bool
	Problem     string
}

// loadJobUsage draws the charts of a job, from its creation at the earliest. The page is also shown without them.
func (v *visit) loadJobUsage(j *api.Job) *jobUsage {
	periods, from := v.periods("day")
	if j.CreatedAt.After(from) {
		from = j.CreatedAt
	}
	u := &jobUsage{Periods: periods}
	ctx, cancel := context.WithTimeout(v.ctx(), optionalTimeout)
	defer cancel()
	h, err := v.UsageHistory(ctx, j.Job, from, time.Time{})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		u.Problem = "it takes too long to read: try again later"
	case err != nil:
		u.Problem = problemText(err)
	case !slices.ContainsFunc(h.Points, func(p api.UsageAverage) bool { return p.Tasks > 0 || p.Instances != nil }):
	case j.Kind == api.KindService:
		u.Charts, u.MoreDeploys = chartsOf(h, "Instances"), h.MoreDeploys
	case j.Kind == api.KindWorkflow:
		u.Charts, u.MoreDeploys = chartsOf(h, "Tasks"), h.MoreDeploys
	default:
		u.Charts, u.MoreDeploys = chartsOf(h, "Runs"), h.MoreDeploys
	}
	return u
}

// teamTotals is the past usage on a team's page.
type teamTotals struct {
	*api.UsageTotals // nil with a Problem
	Periods          []period
	Problem          string
}

// loadTeamTotals returns the usage of the page's team, or only that of its job.
func (v *visit) loadTeamTotals() (*teamTotals, error) {
	periods, from := v.periods("month")
	totals, err := v.UsageTotals(v.ctx(), client.TotalsFilter{Team: v.arg("team"), Job: v.job(), From: from})
	if err != nil {
		return &teamTotals{Periods: periods, Problem: problemText(err)}, err
	}
	return &teamTotals{UsageTotals: totals, Periods: periods}, nil
}

// Gaps says which time is not recorded.
func (t *teamTotals) Gaps() string { return usagereport.Gaps(t.Period, time.UTC) }

// Cells returns the figures of a row.
func (*teamTotals) Cells(row api.UsageTotal) []string { return usagereport.Cells(row) }

// loadUsageCSV is stricter than a page, because a file shows neither which period was chosen nor a problem.
func (v *visit) loadUsageCSV() (*teamTotals, error) {
	totals, err := v.loadTeamTotals()
	if err != nil {
		return nil, err
	}
	name := v.query("period")
	if name != "" && !slices.ContainsFunc(totals.Periods, func(p period) bool { return p.Name == name }) {
		return nil, &api.Problem{Status: http.StatusUnprocessableEntity, Title: "There is no such period",
			Detail: fmt.Sprintf("%q is not a period: choose hour, day, week or month", name)}
	}
	if len(totals.Items) > 0 {
		return totals, nil
	}
	// The team or the job may be unknown, or hidden from the user.
	if v.job() != "" {
		_, err = v.Job(v.ctx(), v.job())
	} else {
		_, err = v.Quota(v.ctx(), v.arg("team"))
	}
	return totals, err
}

func (s *Server) serveUsageCSV(w http.ResponseWriter, r *http.Request) {
	var totals *teamTotals
	v, err := s.newVisit(r)
	if err == nil {
		totals, err = v.loadUsageCSV()
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	name := strings.ReplaceAll(cmp.Or(v.job(), v.arg("team")), "/", "-")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="usage-%s.csv"`, escapeSegment(name)))
	_ = usagereport.WriteCSV(w, totals.UsageTotals) // the browser has disconnected
}
