package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// Features lists the features that every live scheduler supports, sorted. Records may use
// only these, since any of those schedulers may lead next. They hold until the next
// Features; a leadership starts with none.
type Features struct{ Names []string }

func (Features) isInput() {}

// known lists the features of this version. Add a feature with the first version that can read its
// records, and use it only where hasFeature allows. Remove both once no version without it can be
// upgraded from.
var known = []string{featureHolds, featureStops, featureQuotas, featureBalancers, featurePlacing, featureTemplates, featureImages, featureSidecars, featureOutputs, featureMemory, featureGuests, featureSecrets, featureNotifications, featureRunEnv, featureWorkflows, featureCancellations}

// KnownFeatures returns the features of this version, to announce them to other
// schedulers.
func KnownFeatures() []string { return slices.Clone(known) }

// newFields are fields of a spec that schedulers without a feature would ignore.
var newFields = []struct {
	feature, name string
	in            func(*api.Spec) bool
}{
	{featurePlacing, "the placement fields", func(s *api.Spec) bool {
		return len(s.SpreadOver()) > 1 || len(s.MinShare)+len(s.Near)+len(s.Apart)+s.Resources.GPUs > 0
	}},
	{featureTemplates, "balancer.template, balancer.paths and balancer.upstream_group", func(s *api.Spec) bool {
		return s.Balancer != nil && (s.Balancer.Template != "" || len(s.Balancer.Paths) > 0 || s.Balancer.UpstreamGroup != "")
	}},
	{featureOutputs, "outputs", func(s *api.Spec) bool { return len(s.Outputs) > 0 }},
	{featureImages, "image", func(s *api.Spec) bool { return s.Image != "" }},
	{featureSidecars, "sidecars and after", func(s *api.Spec) bool { return len(s.Sidecars)+len(s.After) > 0 }},
	{featureGuests, "images of sidecars and hooks", func(s *api.Spec) bool { return len(s.Guests()) > 0 }},
	{featureSecrets, "secrets", func(s *api.Spec) bool { return len(s.Secrets) > 0 }},
	{featureNotifications, "succeed_within", func(s *api.Spec) bool { return s.Schedule != nil && s.Schedule.SucceedWithin != 0 }},
	{featureWorkflows, "workflows", func(s *api.Spec) bool { return s.Kind == api.KindWorkflow || len(s.Dependents) > 0 }},
	{featureWorkflows, "restart of runs", func(s *api.Spec) bool { return s.Kind != api.KindService && s.Restart != nil }},
	{featureMemory, "auto_memory", func(s *api.Spec) bool { return s.AutoMemory != nil }},
}

const (
	featurePlacing   = "placing"   // spreads over several attributes, shares, neighbours and GPUs
	featureTemplates = "templates" // what a job tells its load balancer beside path and options
	featureImages    = "images"    // tasks in container images
	featureSidecars  = "sidecars"  // sidecars and hooks
	featureGuests    = "guests"    // sidecars and hooks with images of their own
	featureWorkflows = "workflows" // workflows
	featureMemory    = "memory"    // runs that get memory by what earlier ones used
	featureRunEnv    = "run-env"   // runs with environment variables of their own
)

// refuseNewFields returns why a spec cannot have some of its fields yet.
func (s *state) refuseNewFields(spec *api.Spec) *Error {
	for _, f := range newFields {
		if s.hasFeature(f.feature) || !f.in(spec) {
			continue
		}
		if j := s.jobByKey[spec.Job]; j != nil && f.in(j.target().class.spec) {
			continue
		}
		return conflict("not all schedulers support %s of %s yet: upgrade them first", f.name, spec.Job)
	}
	return nil
}
