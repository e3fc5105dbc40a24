package ui

import (
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

// releaseQuarantineAction returns the action that ends the quarantine in the query parameters kind and name.
func releaseQuarantineAction() *action {
	return &action{name: "release", operation: "release-quarantine", label: "Release",
		explain: "Ends the quarantine. If its cause persists, the scheduler begins a new one.",
		fields: func(v *visit) ([]field, error) {
			kinds := []string{string(api.QuarantineJob), string(api.QuarantineGroup), string(api.QuarantineRepository)}
			return []field{
				{Name: "kind", Label: "Kind", Type: "select", Options: kinds, Value: v.query("kind")},
				{Name: "name", Label: "Name", Value: v.query("name"), Required: true},
			}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			r := api.ReleaseRequest{Kind: api.QuarantineKind(form.Get("kind")), Name: form.Get("name")}
			_, err := v.ReleaseQuarantine(v.ctx(), r, writeOptions())
			return r.Name + " is released.", "", err
		}}
}
