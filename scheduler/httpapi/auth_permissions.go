package httpapi

import (
	"github.com/perigee-sched/perigee/api/access"
)

// permission is the access that an operation requires if access.mode is token.
type permission struct {
	role  access.Role
	scope resource
	// read means that access.reads may allow the operation to more callers. It is unset for operations that reveal
	// secrets or the actions of other callers.
	read bool
	// production, if set, replaces role for tasks and volumes in production stages.
	production access.Role
}

// resource is the scope in which the caller needs the role.
type resource uint8

const (
	nobody        resource = iota // not set: the operation cannot be registered
	public                        // no role: open to everyone
	authenticated                 // no role, but the caller must be identified
	ofAnyTeam                     // the role in any team; lists contain only what the caller may see
	ofJob                         // the role for the job in the path
	ofTask                        // for the job of the task in the path
	ofVolume                      // for the job of the volume in the path
	ofPastTask                    // the same, but the task may be in history; the handler checks that
	ofPastEvent                   // for the job of the event in the path; the handler checks it
	ofGroup                       // for all jobs of the deploy group in the path
	ofToken                       // for the token in the path, unless it is the caller's own
	ofSecret                      // for all jobs that can use the secret or pool in the path
	ofWebhook                     // for all events that the webhook in the path receives
	ofBody                        // for the objects that the body names; the handler checks it
	ofCluster                     // in all teams
	ofPeer                        // like ofCluster, but other schedulers may, too
	ofScheduler                   // only other schedulers; for others it does not exist
)

// Permissions by role. reader is like viewer, except that access.reads may allow more callers.
func reader(scope resource) permission {
	return permission{role: access.Viewer, scope: scope, read: true}
}
func viewer(scope resource) permission   { return permission{role: access.Viewer, scope: scope} }
func deployer(scope resource) permission { return permission{role: access.Deployer, scope: scope} }
func operator(scope resource) permission { return permission{role: access.Operator, scope: scope} }
func admin(scope resource) permission    { return permission{role: access.Admin, scope: scope} }

// sandboxRole is needed for the contents of a job's files, whatever access.reads says: in sandboxes, specs and plans.
const sandboxRole = access.Viewer

func sandbox(scope resource) permission { return permission{role: sandboxRole, scope: scope} }

var (
	// anyone may call operations that reveal nothing about the cluster, or that must work before the
	// caller can have a token.
	anyone           = permission{scope: public}
	anyAuthenticated = permission{scope: authenticated}
	otherSchedulers  = permission{scope: ofScheduler}
)

// execPermission is stricter in production than a deploy, which others can review.
func execPermission(scope resource) permission {
	return permission{role: access.Deployer, scope: scope, production: access.Operator}
}
