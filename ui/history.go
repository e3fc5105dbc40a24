package ui

import (
	"github.com/perigee-sched/perigee/api"
)

// historyPage is a page of history or of the audit log, with the filters in its address.
type historyPage[T any] struct {
	Items                          []T
	Next                           string
	Job, Agent, State, Text, Actor string
	From, To                       string // in UTC, in the format of form inputs
}

func loadHistory[T any](v *visit, get func(api.HistoryFilter) (*api.HistoryPage[T], error)) (*historyPage[T], error) {
	p := &historyPage[T]{
		Job:   v.query("job"),
		Agent: v.query("agent"),
		State: v.query("state"),
		Text:  v.query("text"),
		Actor: v.query("actor"),
	}
	f := api.HistoryFilter{
		Job: p.Job, Agent: p.Agent, Text: p.Text, Actor: p.Actor, Limit: 50, Cursor: v.query("cursor"),
	}
	var err error
	f.From, err = parseQueryTime(v.query("from"))
	if err != nil {
		return nil, err
	}
	f.To, err = parseQueryTime(v.query("to"))
	if err != nil {
		return nil, err
	}
	p.From, p.To = formatInputTime(f.From), formatInputTime(f.To)
	if p.State != "" {
		f.States = []string{p.State}
	}
	page, err := get(f)
	if err != nil {
		return p, err
	}
	p.Items, p.Next = page.Items, page.Next
	return p, nil
}

func (s *Server) addHistoryPages() {
	s.addPage("/ui/history", "history", func(v *visit) (string, any, error) {
		p, err := loadHistory(v, func(f api.HistoryFilter) (*api.HistoryPage[api.Task], error) {
			return v.PastTasks(v.ctx(), f)
		})
		return "History", p, err
	})
	s.addPage("/ui/audit", "audit", func(v *visit) (string, any, error) {
		p, err := loadHistory(v, func(f api.HistoryFilter) (*api.HistoryPage[api.AuditEntry], error) {
			return v.Audit(v.ctx(), f)
		})
		return "Audit log", p, err
	})
}
