package singularity

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

func formatNumber(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

// millis returns a time in Unix milliseconds, Singularity's format, or 0 for nil.
func millis(t *time.Time) int64 {
	if t == nil {
		return 0
	}
	return t.UnixMilli()
}

// marker identifies a deploy.
type marker struct {
	Request   string `json:"requestId"`
	Deploy    string `json:"deployId"`
	Timestamp int64  `json:"timestamp"`
	User      string `json:"user,omitempty"`
	Message   string `json:"message,omitempty"`
}

func toMarker(request string, d *api.Deploy) *marker {
	message, _, _ := strings.Cut(d.Message, differencesMark)
	return &marker{request, deployID(d), d.CreatedAt.UnixMilli(), d.Author, message}
}

// resultState returns Singularity's state of a finished deploy, or "" for one in progress.
func resultState(d *api.Deploy) string {
	switch d.State {
	case api.DeploySucceeded:
		return "SUCCEEDED"
	case api.DeployFailed, api.DeployRolledBack:
		return "FAILED"
	case api.DeployCancelled, api.DeploySuperseded:
		return "CANCELED"
	case api.DeployInProgress, api.DeployRollingBack:
	}
	return ""
}

// deployRecord is a deploy with its result, which is absent while it is in progress.
type deployRecord struct {
	Marker     *marker `json:"deployMarker"`
	Deploy     object  `json:"deploy"`
	Result     *result `json:"deployResult,omitempty"`
	Statistics object  `json:"deployStatistics,omitempty"`
}

type result struct {
	State     string    `json:"deployState"`
	Message   string    `json:"message,omitempty"`
	Failures  []failure `json:"deployFailures"`
	Timestamp int64     `json:"timestamp"`
}

type failure struct {
	Reason  string  `json:"reason"`
	Task    *taskID `json:"taskId,omitempty"`
	Message string  `json:"message"`
}

func toDeployRecord(request string, d *api.Deploy) *deployRecord {
	out := &deployRecord{Marker: toMarker(request, d), Deploy: toDefinition(request, deployID(d), d.Spec)}
	if state := resultState(d); state != "" {
		out.Result = &result{State: state, Message: d.Reason, Failures: []failure{}, Timestamp: millis(d.EndedAt)}
		if state == "FAILED" {
			out.Result.Failures = append(out.Result.Failures, failure{"TASK_FAILED_ON_STARTUP", nil, d.Reason})
		}
	}
	return out
}

func (c *call) getDeployHistory() (any, error) {
	j, err := c.findJob(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	d, err := c.findDeploy(j, c.pathVar("deploy"))
	if err != nil {
		return nil, err
	}
	if d, err = c.Deploy(c.Context(), j.Job, d.Number); err != nil {
		return nil, err
	}
	out := toDeployRecord(c.pathVar("request"), d)
	if out.Result == nil {
		return out, nil
	}
	ended, err := c.filterTasks(j, c.endedTasks)
	if len(ended) > 0 {
		out.Statistics = object{"lastTaskState": ended[0].State, "lastFinishAt": ended[0].Updated}
		for i := range out.Result.Failures {
			out.Result.Failures[i].Task = ended[0].ID
		}
	}
	return out, err
}

// listDeployHistory lists the deploys of a request, newest first.
func (c *call) listDeployHistory() (any, error) {
	j, err := c.findJob(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	out := []*deployRecord{}
	err = c.forEachDeploy(j, func(d *api.Deploy) bool {
		if hasClientID(d) && d.Kind == api.DeployOfSpec && !isRequestChange(d) {
			// Earlier versions did not mark changed requests, which repeat the ID of the deploy before them.
			if n := len(out); n > 0 && out[n-1].Marker.Deploy == deployID(d) {
				out = out[:n-1]
			}
			out = append(out, toDeployRecord(c.pathVar("request"), d))
		}
		return true
	})
	return paginate(c, out), err
}

// pendingDeploy is a deploy in progress.
type pendingDeploy struct {
	Marker   *marker  `json:"deployMarker"`
	State    string   `json:"currentDeployState"`
	Progress progress `json:"deployProgress"`
}

type progress struct {
	Target    int      `json:"targetActiveInstances"`
	Current   int      `json:"currentActiveInstances"`
	Launched  bool     `json:"stepLaunchComplete"`
	Complete  bool     `json:"stepComplete"` // before version 1.5
	Failed    []string `json:"failedDeployTasks"`
	Timestamp int64    `json:"timestamp"`
}

func toPendingDeploy(request string, d *api.Deploy) *pendingDeploy {
	p := &pendingDeploy{
		Marker: toMarker(request, d),
		State:  "WAITING",
		Progress: progress{
			Target: d.Instances, Current: d.Updated, Failed: []string{}, Timestamp: d.CreatedAt.UnixMilli(),
		},
	}
	if r := d.Rollout; r != nil && r.Strategy == api.StrategyCanary {
		p.Progress.Target, p.Progress.Complete = r.Target, r.Phase == api.PhasePromotion
		p.Progress.Launched = p.Progress.Complete
	}
	if d.State == api.DeployRollingBack {
		p.State = "CANCELING"
	}
	return p
}

func (c *call) listPendingDeploys() (any, error) {
	out := []*pendingDeploy{}
	err := c.forEachRequest(func(j *api.Job) error {
		if d := j.LatestDeploy; d != nil && !d.State.Over() && d.Kind == api.DeployOfSpec {
			out = append(out, toPendingDeploy(j.Spec.Labels[migrate.RequestLabel], d))
		}
		return nil
	})
	return out, err
}

func (c *call) cancelDeploy() (any, error) {
	j, err := c.findJob(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	d, err := c.findDeploy(j, c.pathVar("deploy"))
	if err != nil {
		return nil, err
	}
	if d.State.Over() {
		return nil, reject(http.StatusBadRequest, "Request %s does not have a pending deploy %s",
			c.pathVar("request"), c.pathVar("deploy"))
	}
	if _, err := c.CancelDeploy(c.Context(), j.Job, d.Number, "", client.WriteOptions{}); err != nil {
		return nil, err
	}
	return c.loadParent(c.pathVar("request"))
}

// advanceDeploy promotes a deploy by one step, or to its end.
func (c *call) advanceDeploy() (any, error) {
	var body struct {
		Request string `json:"requestId"`
		Deploy  string `json:"deployId"`
		Target  int    `json:"targetActiveInstances"`
	}
	if err := c.decodeBody(&body); err != nil {
		return nil, err
	}
	j, err := c.findJob(body.Request)
	if err != nil {
		return nil, err
	}
	d := j.LatestDeploy
	if d == nil || d.Rollout == nil || d.State.Over() || deployID(d) != body.Deploy {
		return nil, reject(http.StatusBadRequest, "%s does not have a pending deploy %s", body.Request, body.Deploy)
	}
	next := j.Instances
	if steps := j.Spec.Update.Steps; d.Rollout.Step < len(steps) {
		next = steps[d.Rollout.Step].Instances.Of(j.Instances)
	}
	switch body.Target {
	case d.Rollout.Target:
	case next, j.Instances:
		_, err = c.PromoteDeploy(c.Context(), j.Job, d.Number, body.Target == j.Instances, client.WriteOptions{})
	default:
		err = reject(http.StatusBadRequest, "targetActiveInstances must be %d, or all %d", next, j.Instances)
	}
	if err != nil {
		return nil, err
	}
	return c.loadParent(body.Request)
}
