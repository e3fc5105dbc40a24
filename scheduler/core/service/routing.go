package service

import "github.com/perigee-sched/perigee/scheduler/record"

// Deploys has the deploys that are still kept.
type Deploys interface {
	// Deploy returns nil if the deploy is not kept.
	Deploy(job string, number uint32) *record.Deploy
	// Deploys yields the deploys of a job, oldest first.
	Deploys(job string, yield func(*record.Deploy) bool)
}

// RoutingDeploy returns the deploy whose labels, ports, metrics, announce and balancer settings apply to the tasks that
// were started by the deploy own. It is nil only if the job has no deploy.
//
// That is always a deploy of the tasks' own version. A version has several if settings were changed in place, and such a
// change applies while it is the job's current deploy, or once it has succeeded.
func RoutingDeploy(deploys Deploys, job *record.Job, own uint32) *record.Deploy {
	current := deploys.Deploy(job.Key, job.Deploy)
	if own == job.Deploy {
		return current
	}
	stable, started := deploys.Deploy(job.Key, job.Stable), deploys.Deploy(job.Key, own)
	switch {
	case started == nil && stable == nil, isSameVersion(started, current):
		return current
	case started == nil, isSameVersion(started, stable):
		return stable
	}
	return lastSuccess(deploys, job.Key, started)
}

func isSameVersion(a, b *record.Deploy) bool {
	return a != nil && b != nil && a.TaskGeneration() == b.TaskGeneration()
}

// lastSuccess returns the newest deploy of the version of own that has succeeded, or else own.
func lastSuccess(deploys Deploys, job string, own *record.Deploy) *record.Deploy {
	last := own
	deploys.Deploys(job, func(d *record.Deploy) bool {
		if isSameVersion(d, own) && d.State == record.DeployState_DEPLOY_STATE_SUCCEEDED {
			last = d
		}
		return true
	})
	return last
}
