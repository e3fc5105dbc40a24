package ui

import (
	"fmt"
	"html/template"

	"github.com/perigee-sched/perigee/api"
)

// button returns a link to an action on the object at a path, if the scheduler has listed it among those that the object
// allows. For an action without an object, these are the caller's.
func (s *Server) button(allowed api.Actions, name, route, path string) (template.HTML, error) {
	for _, a := range s.actions[route] {
		if a.name != name {
			continue
		}
		if !allowed.Has(a.operation) {
			return "", nil
		}
		return template.HTML(fmt.Sprintf(`<a class="button" href="%s" data-dialog>%s</a>`,
			template.HTMLEscapeString(path+"/do/"+name), template.HTMLEscapeString(a.label))), nil
	}
	return "", fmt.Errorf("there is no action %s of %s", name, route)
}

// link is an entry of a menu.
type link struct{ Path, Label string }

// AdminPages returns those of the menu Admin that the visitor may read.
func (v *visit) AdminPages() (all []link) {
	for _, page := range []struct {
		link
		operation string
	}{
		{link{"/ui/audit", "Audit"}, "list-audit"},
		{link{"/ui/webhooks", "Webhooks"}, "list-webhooks"},
		{link{"/ui/tokens", "Tokens"}, "list-tokens"},
		{link{"/ui/identity", "Workload identity"}, "get-issuer"},
		{link{"/ui/schedulers", "Schedulers"}, "list-schedulers"},
	} {
		if v.Who.Actions.Has(page.operation) {
			all = append(all, page.link)
		}
	}
	return all
}
