package admit

import "github.com/perigee-sched/perigee/api"

// rule is one condition on a unit. It has either problems, for a spec that is invalid in this cluster, or conflict, for
// a state that prevents the request for now.
type rule struct {
	on       Action
	problems func(*checker, *Unit) []api.ProblemField // with locations in the unit
	conflict func(*checker, *Unit) *Rejection
	// beforeLookups marks a rule that reads only the policy and the spec, for Screen.
	beforeLookups bool
	// fatal makes a plan fail like the deploy. For other rules, a plan succeeds and reports that the deploy is blocked.
	fatal bool
}

const (
	newSpec = Deploy | StartGroup | BeginMember
	anySpec = newSpec | Rollback | Run | OneOff
)

// rules lists all admission rules. Temporary conflicts come last, so that they hide no others.
var rules = []rule{
	{on: anySpec, problems: allowedRegistries, beforeLookups: true, fatal: true},
	{on: anySpec, problems: allowedArtifactHosts, beforeLookups: true, fatal: true},
	{on: newSpec, problems: fitsJournal},
	{on: newSpec | Scale, problems: allowedInstances},
	{on: newSpec, problems: allowedAutoscale},
	{on: anySpec, problems: allowedUser},
	{on: anySpec, problems: allowedVolumes},
	{on: newSpec | Scale | Rollback, problems: allowedPersistence},
	{on: anySpec, problems: keepsData},
	{on: newSpec, problems: possibleVolumes},
	{on: anySpec, problems: allowedPrivileges},
	{on: anySpec, problems: allowedNetwork},
	{on: newSpec | Rollback | Run, problems: allowedRole},
	{on: anySpec, problems: runnableGuests},
	{on: anySpec, problems: isolatableNetwork},
	{on: newSpec, problems: runnableImages, fatal: true},
	{on: anySpec, problems: storableOutputs},
	{on: anySpec, problems: availableSecrets, fatal: true},
	{on: anySpec, problems: issuableIdentity},
	{on: anySpec, problems: requiredSignatures, fatal: true},
	{on: anySpec | Scale | BeginRollout, problems: usableBalancer},
	{on: newSpec, problems: allowedLabels},
	{on: anySpec, problems: permittedRelations, fatal: true},
	{on: newSpec, problems: listableServices},
	{on: anySpec, problems: awaitableJobs},
	{on: anySpec, problems: runnableJobs},
	{on: anySpec, problems: usablePools},

	{on: newSpec | Rollback, conflict: sameOwner},
	{on: newSpec, conflict: sameKind},
	{on: newSpec, conflict: separableTeam},
	{on: newSpec | OneOff, conflict: availableUserID},
	// A rollback ends an incident, so a quota does not stop it.
	{on: newSpec | Run | Scale | BeginRollout, conflict: withinQuota},
	{on: newSpec, conflict: maxWithinQuota},
	{on: newSpec | Scale, conflict: withinPending},
	{on: newSpec, conflict: notRemoving},
	{on: Deploy | StartGroup, conflict: notHeld},
	{on: newSpec, conflict: notDeploying},
}
