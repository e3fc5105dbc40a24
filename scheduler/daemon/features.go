package daemon

// announcedFeatures is what every scheduler announces in the lease. A leader of 7f30900c uses a feature only while all
// live schedulers announce it, so without a name here, a rolling upgrade would turn off its images, secrets or holds.
// Nothing in this release depends on the list. It can go once 7f30900c is no longer the previous release.
var announcedFeatures = []string{
	"accepted-runs", "autoscale", "balancers", "before", "buckets", "cancellations", "checks", "containers", "guests",
	"holds", "identity", "ignore-sidecars", "images", "kept-items", "listing", "long-repeats", "max-running",
	"memory", "named-networks", "notifications", "one-off-tasks", "outputs", "per-agent", "placing", "pool-backoff",
	"pool-stages", "port-quotas", "private-ports", "process-settings", "quotas", "run-env", "run-resources",
	"secrets", "shared-parameters", "sidecars", "stops", "suspended-holds", "teardowns", "templates", "volumes",
	"workflows",
}
