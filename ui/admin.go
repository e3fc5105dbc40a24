package ui

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const webhookRoute = "/ui/webhooks/{webhook}"

type webhookPage struct {
	*api.Webhook
	Path        string
	Deliveries  *api.WebhookDeliveries
	DeadLetters []api.DeadLetter
}

func (s *Server) addAdminPages() {
	s.addPage("/ui/webhooks", "webhooks", func(v *visit) (string, any, error) {
		page, err := v.Webhooks(v.ctx(), client.WebhookFilter{})
		if err != nil {
			return "", nil, err
		}
		return "Webhooks", page.Items, nil
	})
	s.addPage(webhookRoute, "webhook", func(v *visit) (string, any, error) {
		w, err := v.Webhook(v.ctx(), v.arg("webhook"))
		if err != nil {
			return "", nil, err
		}
		p := &webhookPage{Webhook: w, Path: pathOf("ui/webhooks", w.ID)}
		p.Deliveries, err = v.Client.Deliveries(v.ctx(), w.ID)
		if err != nil {
			return "", nil, err
		}
		letters, err := v.Client.DeadLetters(v.ctx(), w.ID, 100, "")
		if err != nil {
			return "", nil, err
		}
		p.DeadLetters = letters.Items
		return "Webhook " + w.ID, p, nil
	})
	s.addPage("/ui/tokens", "tokens", func(v *visit) (string, any, error) {
		page, err := v.Tokens(v.ctx(), client.TokenFilter{})
		if err != nil {
			return "", nil, err
		}
		return "Tokens", page.Items, nil
	})
}
