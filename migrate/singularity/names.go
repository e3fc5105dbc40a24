package singularity

import "github.com/perigee-sched/perigee/api"

const (
	// LabelPrefix begins the names of all labels that describe a request or its deploy.
	LabelPrefix = "singularity."
	// RequestLabel holds the ID of a job's request. TypeLabel holds the request's type, because ON_DEMAND and RUN_ONCE
	// map to the same kind of job.
	RequestLabel, TypeLabel = "singularity.request", "singularity.type"
	// DeployLabel holds the ID of the deploy, so that each deploy replaces the tasks, as in Singularity.
	DeployLabel = "singularity.deploy"
)

// JobName returns the name of the job for a request: TestService and test_service both become test-service.
func JobName(id string) string { return api.NormalizeName(id) }
