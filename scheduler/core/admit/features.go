package admit

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
)

// Features that fields of a spec need. Schedulers announce them to each other, so they must not be renamed.
const (
	FeatureBalancers     = "balancers"     // load balancers
	FeaturePlacing       = "placing"       // spreads over several attributes, shares, neighbours and GPUs
	FeatureTemplates     = "templates"     // settings of a load balancer besides path and options
	FeatureImages        = "images"        // tasks in container images
	FeatureSidecars      = "sidecars"      // sidecars and hooks
	FeatureGuests        = "guests"        // sidecars and hooks with images of their own
	FeatureVolumes       = "volumes"       // persistent volumes
	FeatureOutputs       = "outputs"       // uploads of outputs
	FeatureSecrets       = "secrets"       // stored secrets
	FeatureIdentity      = "identity"      // workload identity
	FeatureNotifications = "notifications" // notifications, and late runs
	FeatureWorkflows     = "workflows"     // workflows
	FeatureMemory        = "memory"        // memory limits estimated from earlier runs
	FeatureContainers    = "containers"    // Docker, the mirror, networks, files and the settings of containers
	FeatureMaxRunning    = "max-running"   // limits on the concurrent runs of batch jobs
	FeatureBefore        = "before"        // update.before
	FeaturePerAgent      = "per-agent"     // services with one instance on each agent
	FeatureAutoscale     = "autoscale"     // autoscaling of services
	FeatureLongRepeats   = "long-repeats"  // see constraint.Constraint.HasLongRepeats

	FeatureProcessSettings = "process-settings" // see NeedsProcessSettings
	FeatureRunResources    = "run-resources"    // resources.max, and runs with resources of their own
	FeatureNamedNetworks   = "named-networks"   // network_name
	FeaturePrivatePorts    = "private-ports"    // port_mappings.*.private
	FeatureIgnoreSidecars  = "ignore-sidecars"  // update.ignore_sidecars
	FeatureBuckets         = "buckets"          // s3:// artifacts
	FeatureTeardowns       = "teardowns"        // tasks.*.undoes
)

// newFields lists the fields of a spec that schedulers without a feature would ignore.
var newFields = []struct {
	feature, name string
	usedIn        func(*api.Spec) bool
}{
	{FeatureBalancers, "the load balancer", func(s *api.Spec) bool { return s.Balancer != nil }},
	{FeaturePlacing, "the placement fields", func(s *api.Spec) bool {
		return len(s.SpreadOver()) > 1 || len(s.MinShare)+len(s.Near)+len(s.Apart)+s.Resources.GPUs > 0
	}},
	{FeatureTemplates, "balancer.template, balancer.paths and balancer.upstream_group", func(s *api.Spec) bool {
		return s.Balancer != nil &&
			(s.Balancer.Template != "" || len(s.Balancer.Paths) > 0 || s.Balancer.UpstreamGroup != "")
	}},
	{FeatureVolumes, "persistent volumes", (*api.Spec).IsStateful},
	{FeatureOutputs, "outputs", func(s *api.Spec) bool { return len(s.Outputs) > 0 }},
	{FeatureBuckets, "the s3:// artifacts", (*api.Spec).UsesBuckets},
	{FeatureImages, "image", func(s *api.Spec) bool { return s.Image != "" }},
	{FeatureSidecars, "sidecars and after", func(s *api.Spec) bool { return len(s.Sidecars)+len(s.After) > 0 }},
	{FeatureGuests, "images of sidecars and hooks", func(s *api.Spec) bool { return len(s.Guests()) > 0 }},
	{FeatureSecrets, "secrets", func(s *api.Spec) bool { return len(s.Secrets) > 0 }},
	{FeatureIdentity, "identity", func(s *api.Spec) bool { return s.Identity != nil }},
	{FeatureNotifications, "succeed_within", func(s *api.Spec) bool {
		return s.Schedule != nil && s.Schedule.SucceedWithin != 0
	}},
	{FeatureWorkflows, "workflows", func(s *api.Spec) bool {
		return s.Kind == api.KindWorkflow || len(s.Dependents) > 0
	}},
	{FeatureWorkflows, "restart of runs", func(s *api.Spec) bool {
		return s.Kind != api.KindService && s.Restart != nil
	}},
	{FeatureChecks, "the readiness checks, gRPC checks and checks of port numbers", NeedsChecks},
	{FeatureTeardowns, "the teardowns", func(s *api.Spec) bool { return len(s.Teardowns()) > 0 }},
	{FeatureMaxRunning, "max_running", func(s *api.Spec) bool { return s.MaxRunning != 0 }},
	{FeatureBefore, "update.before", func(s *api.Spec) bool { return s.Before() != nil }},
	{FeaturePerAgent, "per_agent", func(s *api.Spec) bool { return s.PerAgent }},
	{FeatureRunResources, "resources.max", func(s *api.Spec) bool { return s.Resources.Max != api.MaxResources{} }},
	{FeatureAutoscale, "autoscale", func(s *api.Spec) bool { return s.Autoscale != nil }},
	{FeatureMemory, "auto_memory", func(s *api.Spec) bool { return s.AutoMemory != nil }},
	{FeatureContainers, "the network and the numbers of ports", func(s *api.Spec) bool {
		return s.Network != "" || len(s.PortMappings) > 0
	}},
	{FeatureContainers, "files", func(s *api.Spec) bool { return len(s.Files) > 0 }},
	{FeatureContainers, "the container settings", func(s *api.Spec) bool {
		return s.Containerizer != "" || s.ReadOnlyRoot || s.ShmSize != 0 || s.Privileged ||
			len(s.ExtraHosts)+len(s.Ulimits)+len(s.Capabilities)+len(s.Devices) > 0
	}},
	{FeatureContainers, "env_templates", func(s *api.Spec) bool { return len(s.EnvTemplates) > 0 }},
	{FeatureContainers, "stop.signal", func(s *api.Spec) bool { return s.Stop != nil && s.Stop.Signal != "" }},
	{FeatureContainers, "the headers of health checks", func(s *api.Spec) bool {
		return hasHeaders(s.Health) ||
			slices.ContainsFunc(s.Sidecars, func(c api.Sidecar) bool { return hasHeaders(c.Health) })
	}},
	{FeatureProcessSettings, "entrypoint, workdir and the other new process settings", NeedsProcessSettings},
	{FeatureNamedNetworks, "network_name", func(s *api.Spec) bool { return s.NetworkName != "" }},
	{FeaturePrivatePorts, "the private ports", func(s *api.Spec) bool {
		return slices.ContainsFunc(s.Ports, func(name string) bool { return s.PortMappings[name].Private })
	}},
	{FeatureIgnoreSidecars, "update.ignore_sidecars", func(s *api.Spec) bool {
		return s.Update != nil && len(s.Update.IgnoreSidecars) > 0
	}},
}

// newConditions lists the conditions on agents that schedulers without a feature cannot parse.
var newConditions = []struct {
	feature, name string
	is            func(constraint.Constraint) bool
}{
	{FeatureContainers, "the regular expressions", func(c constraint.Constraint) bool { return c.PatternSize() > 0 }},
	{FeatureLongRepeats, "the long repetitions in regular expressions", constraint.Constraint.HasLongRepeats},
}

func hasHeaders(h *api.Health) bool { return h != nil && h.HTTP != nil && len(h.HTTP.Headers) > 0 }

// needsDockerOrMirror reports whether a scheduler without FeatureContainers would launch an image in the wrong way.
func needsDockerOrMirror(image *api.ImageConfig) bool {
	return image.Mirror != "" || slices.Equal(image.Containerizers, []api.Containerizer{api.ContainerizerDocker}) ||
		slices.ContainsFunc(slices.Collect(maps.Values(image.Processes)), needsDockerOrMirror)
}

// supportedFeatures rejects fields that not all schedulers support, unless the job already has them.
func supportedFeatures(c *checker, u *Unit) *Rejection {
	const unsupported = "not all schedulers support %s of %s yet: upgrade them first"
	for _, f := range newFields {
		if !f.usedIn(u.Spec) || c.cluster.HasFeature(f.feature) {
			continue
		}
		if current := c.current(u); current == nil || !f.usedIn(current) {
			return conflict(unsupported, f.name, u.Spec.Job)
		}
	}
	for _, f := range newConditions {
		if c.cluster.HasFeature(f.feature) || !u.Requirements.HasCondition(f.is) {
			continue
		}
		if current, ok := c.cluster.Job(u.Spec.Job); !ok || !current.Requirements.HasCondition(f.is) {
			return conflict(unsupported, f.name, u.Spec.Job)
		}
	}
	if c.Action&newSpec != 0 && !c.cluster.HasFeature(FeatureContainers) &&
		needsDockerOrMirror(u.ImageConfig) {
		return conflict("not all schedulers support Docker and the image mirror yet, which %s needs: "+
			"upgrade them first", u.Spec.Job)
	}
	return nil
}
