package ui

import (
	"fmt"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

// editBasis is the state of a job that the editor's text was taken from.
type editBasis struct {
	intent    uint64
	deploy    uint32
	instances int
	digest    string // of the spec, which a group or an automatic rollback changes without a new intent
}

const editBasisFormat = "%d.%d.%d.%s"

func (b editBasis) String() string {
	return fmt.Sprintf(editBasisFormat, b.intent, b.deploy, b.instances, b.digest)
}

func parseEditBasis(text string) (b editBasis, err error) {
	if _, err := fmt.Sscanf(text, editBasisFormat, &b.intent, &b.deploy, &b.instances, &b.digest); err != nil {
		return b, &api.Problem{Status: http.StatusBadRequest, Title: "The form is damaged: open the editor again."}
	}
	return b, nil
}

// editedJob is a job with its current deploy.
type editedJob struct {
	job    *api.Job
	deploy *api.Deploy
}

func (v *visit) loadEditedJob() (e editedJob, err error) {
	e.job, err = v.Job(v.ctx(), v.job())
	if err == nil {
		e.deploy, err = v.Deploy(v.ctx(), v.job(), e.job.Deploy)
	}
	return e, err
}

func (e editedJob) basis() editBasis {
	return editBasis{e.job.IntentRevision, e.job.Deploy, e.job.Instances, e.deploy.Digest}
}

// editConflict is how a job has changed since the editor was opened.
type editConflict struct {
	Basis    string // with which the user can go on regardless
	Deploy   *api.Deploy
	Group    *api.GroupMembership
	Compared bool // whether the spec that the editor started from is still kept
	Changes  []api.SpecChange
}

// findEditConflict returns nil if the job is as it was.
func (v *visit) findEditConflict(opened editBasis) (*editConflict, error) {
	e, err := v.loadEditedJob()
	if isNotFound(err) {
		return nil, &api.Problem{Status: http.StatusConflict,
			Title: v.job() + " was removed after you opened the editor, so nothing was deployed."}
	}
	if err != nil {
		return nil, err
	}
	current := e.basis()
	if current.intent == opened.intent && current.digest == opened.digest {
		return nil, nil
	}
	c := &editConflict{Basis: current.String(), Deploy: e.deploy, Group: e.job.DeployGroup}
	old, err := v.Deploy(v.ctx(), v.job(), opened.deploy)
	c.Compared = err == nil && old.Digest == opened.digest && old.Spec != nil && e.deploy.Spec != nil
	if !c.Compared {
		return c, nil
	}
	before, after := *old.Spec, *e.deploy.Spec
	if e.job.Kind == api.KindService {
		before.Instances, after.Instances = &opened.instances, &current.instances
	}
	c.Changes = withJSONValues(api.Diff(before, after))
	return c, nil
}
