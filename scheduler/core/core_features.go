package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

// Features lists the features that every live scheduler supports, sorted. Records may use
// only these, since any of those schedulers may lead next. They hold until the next
// Features; a leadership starts with none.
type Features struct{ Names []string }

func (Features) isInput() {}

// knownFeatures lists the features of this version. Add a feature with the first version that can read its
// records, and use it only where hasFeature allows. Remove both once no version without it can be
// upgraded from.
var knownFeatures = []string{featureHolds, featureStops, featureQuotas, admit.FeatureBalancers, admit.FeaturePlacing,
	admit.FeatureTemplates, admit.FeatureVolumes, admit.FeatureBefore, featurePoolBackoff, admit.FeatureChecks,
	admit.FeatureImages, admit.FeatureSidecars, admit.FeatureOutputs, admit.FeatureMemory, admit.FeatureGuests,
	admit.FeatureSecrets, admit.FeatureIdentity, admit.FeatureBuckets,
	admit.FeatureNotifications, featureRunEnv, admit.FeatureWorkflows, featurePoolStages, featureCancellations,
	featureSharedParameters, featureAcceptedRuns, featureKeptItems, admit.FeatureContainers, admit.FeatureLongRepeats,
	admit.FeatureMaxRunning, admit.FeaturePerAgent, featureOneOffs, featurePortQuotas, admit.FeatureProcessSettings,
	admit.FeatureRunResources, admit.FeatureNamedNetworks, admit.FeatureAutoscale, FeatureListing,
	admit.FeaturePrivatePorts, admit.FeatureIgnoreSidecars, admit.FeatureTeardowns, featureSuspendedHolds}

// FeatureListing means that a scheduler understands running tasks that Mesos has as TASK_STARTING.
const FeatureListing = "listing"

// KnownFeatures returns the features of this version, to announce them to other
// schedulers.
func KnownFeatures() []string { return slices.Clone(knownFeatures) }

const (
	featurePoolStages = "pool-stages" // pools that are for some stages only
	featureRunEnv     = "run-env"     // runs with environment variables of their own
)
