package ui

import (
	"net/url"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addRunsActions() {
	s.addActions(runRoute, &action{name: "cancel", operation: "cancel-run", label: "Cancel", danger: true,
		explain: "Stops the run's tasks, and starts no new ones.",
		fields:  func(v *visit) ([]field, error) { return v.skipTeardownsFields(), nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			cancel := v.CancelRun
			if form.Get(skipTeardownsField) != "" {
				cancel = v.CancelRunSkippingTeardowns
			}
			_, err := cancel(v.ctx(), v.job(), v.arg("run"), writeOptions())
			return "The run is cancelled.", "", err
		}})
	s.addActions(jobRoute, &action{name: "cancel-runs", operation: "cancel-runs", label: "Cancel runs", danger: true,
		explain: "Stops the tasks of all unfinished runs in the group, and retries nothing.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			w, err := v.CancelRuns(v.ctx(), v.job(), api.CancelRuns{Group: v.query("group")}, writeOptions())
			if err != nil {
				return "", "", err
			}
			return english.Plural(len(w.Runs), "run is", "runs are") + " cancelled.", v.groupPath(), nil
		}}, rerunGroupAction(), startRunAction())
}

// groupPath returns the path of the group in the query.
func (v *visit) groupPath() string {
	return runGroupPath(v.job(), v.query("group"))
}
