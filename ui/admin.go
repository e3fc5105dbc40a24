package ui

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/match"
)

const webhookRoute = "/ui/webhooks/{webhook}"

type webhookPage struct {
	*api.Webhook
	Path       string
	Deliveries *api.WebhookDeliveries
	Letters    list[api.DeadLetter]
}

// tokenList is a page of tokens, with the filters in its address.
type tokenList struct {
	list[api.Token]
	Text, State string
}

func (s *Server) addAdminPages() {
	s.addPage("/ui/webhooks", "webhooks", func(v *visit) (string, any, error) {
		l, err := readPage(v, "cursor", rowsPerPage, func(cursor string, limit int) (*api.Page[api.Webhook], error) {
			return v.Webhooks(v.ctx(), client.WebhookFilter{Cursor: cursor, Limit: limit})
		})
		return "Webhooks", l, err
	})
	s.addPage(webhookRoute, "webhook", (*visit).loadWebhookPage)
	s.addPage("/ui/tokens", "tokens", (*visit).loadTokenList)
}

func (v *visit) loadWebhookPage() (string, any, error) {
	w, err := v.Webhook(v.ctx(), v.arg("webhook"))
	if err != nil {
		return "", nil, err
	}
	p := &webhookPage{Webhook: w, Path: pathOf("ui/webhooks", w.ID)}
	p.Deliveries, err = v.Deliveries(v.ctx(), w.ID)
	if err != nil {
		return "", nil, err
	}
	p.Letters, err = readPage(v, "cursor", rowsPerPage,
		func(cursor string, limit int) (*api.Page[api.DeadLetter], error) {
			return v.DeadLetters(v.ctx(), w.ID, limit, cursor)
		})
	p.Letters.total = w.DeadLetters
	return "Webhook " + w.ID, p, err
}

func (v *visit) loadTokenList() (_ string, _ any, err error) {
	l := &tokenList{Text: v.query("text"), State: v.query("state")}
	read := func(cursor string, limit int) (*api.Page[api.Token], error) {
		return v.Tokens(v.ctx(), client.TokenFilter{State: l.State, Cursor: cursor, Limit: limit})
	}
	l.list, err = readPage(v, "cursor", rowsPerPage, filtered(read, func(t api.Token) bool {
		return match.Any(l.Text, []string{t.Description, t.ID, t.Team})
	}))
	return "Tokens", l, err
}
