package ui

import (
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

const historyRowsPerPage = 50

// historyPage is a page of history or of the audit log, with the filters in its address.
type historyPage[T any] struct {
	list[T]
	api.HistoryFilter
	State string
}

// InputFrom and InputTo return the period in UTC, in the format of form inputs.
func (p *historyPage[T]) InputFrom() string { return formatInputTime(p.From) }
func (p *historyPage[T]) InputTo() string   { return formatInputTime(p.To) }

func loadHistory[T any](v *visit, read historyReader[T]) (p *historyPage[T], err error) {
	p = &historyPage[T]{State: v.query("state"), HistoryFilter: api.HistoryFilter{
		Job: v.query("job"), HostPart: v.query("agent"), Text: strings.TrimSpace(v.query("text")),
		ActorPart: v.query("actor"), Secret: v.query("secret"), Operation: v.query("operation"),
		States: strict.Split(v.query("state")), Limit: historyRowsPerPage,
	}}
	p.Invalid = map[string]string{}
	for name, field := range map[string]*time.Time{"from": &p.From, "to": &p.To} {
		if *field, err = parseQueryTime(v.query(name)); err != nil {
			p.Invalid[name] = problemText(err)
		}
	}
	if len(p.Invalid) > 0 {
		return p, nil
	}
	p.list, err = readHistory(v.ctx(), v, "cursor", p.HistoryFilter, read)
	return p, err
}

func (s *Server) addHistoryPages() {
	s.addPage("/ui/history", "history", func(v *visit) (string, any, error) {
		p, err := loadHistory(v, v.PastTasks)
		return "History", p, err
	})
	s.addPage("/ui/audit", "audit", func(v *visit) (string, any, error) {
		p, err := loadHistory(v, v.Audit)
		return "Audit log", p, err
	})
}
