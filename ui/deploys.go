package ui

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/deployfailure"
)

const deployRoute = jobRoute + "/deploys/{number}"

// deployPage shows a deploy and its changes.
type deployPage struct {
	*api.Deploy
	Path, JobPath string
	Changes       []api.SpecChange
	Compared      bool // whether there is an earlier spec to compare with
	// Failed has the newest of the tasks that show why the deploy has failed, and Output the last lines of the first.
	Failed     []api.Task
	MoreFailed int
	Output     []streamTail
	*causes
	Problem *problem // nil unless the deploy has failed
}

// maxFailedTasks limits the failed tasks on a deploy's page.
const maxFailedTasks = 5

// loadFailedTasks adds the tasks that have failed the deploy. The rest of the page is useful without them.
func (d *deployPage) loadFailedTasks(v *visit) {
	if !deployfailure.HasFailures(d.Deploy) {
		return
	}
	tasks, err := deployfailure.Tasks(v.ctx(), v.Client, d.Deploy)
	if err != nil || len(tasks) == 0 {
		return
	}
	d.Failed = tasks[:min(len(tasks), maxFailedTasks)]
	d.MoreFailed = len(tasks) - len(d.Failed)
	d.Output, _ = v.lastLines(tasks[0].ID) // the task's page says why there are none
}

// explainFailure puts the deploy's diagnosis at the top of the page, if it has one.
func (d *deployPage) explainFailure() {
	d.causes = &causes{}
	message := d.Reason
	if d.Rollout != nil {
		message = cmp.Or(d.Rollout.Failed, message)
	}
	d.add(message)
	if d.Diagnosis.Cause != "" {
		d.Problem = &problem{Diagnosis: d.Diagnosis, Messages: []string{message}}
	}
}

// withJSONValues replaces the lists and maps in changes with their JSON, which templates would print in Go's syntax.
func withJSONValues(changes []api.SpecChange) []api.SpecChange {
	for i := range changes {
		if c := &changes[i]; !c.IsFile() {
			c.Old, c.New = compositeAsJSON(c.Old), compositeAsJSON(c.New)
		}
	}
	return changes
}

func compositeAsJSON(value any) any {
	switch value.(type) {
	case []any, map[string]any:
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false) // the template escapes it
		_ = encoder.Encode(value)    // it was decoded from JSON
		return strings.TrimSpace(text.String())
	}
	return value
}

// Active reports whether the deploy is in progress or can still be undone.
func (d *deployPage) Active() bool { return d.EndedAt == nil }

func (s *Server) addDeployPages() {
	s.addPage(deployRoute, "deploy", func(v *visit) (string, any, error) {
		d, err := v.selectedDeploy()
		if err != nil {
			return "", nil, err
		}
		n := d.Number
		p := &deployPage{Deploy: d, JobPath: pathOf("ui/jobs", v.job()), Path: pathOf("ui/jobs", v.job(), "deploys", n)}
		if d.From != 0 && d.Spec != nil {
			before, err := v.Deploy(v.ctx(), v.job(), d.From)
			if err == nil && before.Spec != nil { // otherwise, the spec is no longer kept
				p.Compared, p.Changes = true, withJSONValues(api.DiffDeploys(*before, *d))
			}
		}
		p.loadFailedTasks(v)
		p.explainFailure()
		return fmt.Sprintf("Deploy %d of %s", n, v.job()), p, nil
	})
}

// selectedDeploy returns the deploy in the path.
func (v *visit) selectedDeploy() (*api.Deploy, error) {
	n, err := v.deployNumber()
	if err != nil {
		return nil, err
	}
	return v.Deploy(v.ctx(), v.job(), n)
}

// deployNumber returns the deploy number in the path.
func (v *visit) deployNumber() (uint32, error) {
	n, err := strconv.ParseUint(v.arg("number"), 10, 32)
	if err != nil {
		return 0, &api.Problem{
			Status: 404, Title: "Not found", Detail: fmt.Sprintf("%s has no deploy %q.", v.job(), v.arg("number")),
		}
	}
	return uint32(n), nil
}
