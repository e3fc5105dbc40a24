package ui

import (
	"net/url"
)

func (s *Server) addSchedulersActions() {
	s.addActions("/ui/schedulers",
		&action{name: "step-down", operation: "step-down", label: "Hand over leadership", danger: true,
			explain: "Another scheduler leads within a second. Tasks keep running, " +
				"and this scheduler stays as a standby.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				_, err := v.StepDown(v.ctx())
				return "Another scheduler leads now.", "", err
			}})
}
