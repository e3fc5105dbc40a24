package core

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// TaskKey returns the key with which a task's executor authenticates to schedulers. It is derived from the cluster's
// secret, so every scheduler can check it, and is valid only for that task. It is "" while the cluster has no secret.
func TaskKey(c *record.Cluster, task string) string { return deriveTaskKey(c, task, "") }

// ExecKey returns a task's api.Definition.ExecKey, "" if the cluster has no secret yet. It is no task's TaskKey,
// because task IDs have no spaces.
func ExecKey(c *record.Cluster, task string) string { return deriveTaskKey(c, task, "exec ") }

// HasLostKeys reports whether a task was launched with keys whose secret a restore has dropped.
func HasLostKeys(c *record.Cluster, t *record.Task) bool {
	r := restoreAfter(c, t.Id)
	return t.ServesExec && r != nil && len(r.Secret) == 0
}

// deriveTaskKey uses the secret of the incarnation that launched the task, since an executor's keys never change.
func deriveTaskKey(c *record.Cluster, task, purpose string) string {
	secret := restoreAfter(c, task).GetSecret()
	if len(secret) == 0 {
		secret = c.GetSecret()
	}
	if len(secret) == 0 {
		return ""
	}
	h := hmac.New(sha256.New, secret)
	h.Write([]byte("perigee task " + purpose + task))
	return hex.EncodeToString(h.Sum(nil))
}

// restoreAfter returns the restore that ended a task's incarnation, or nil.
func restoreAfter(c *record.Cluster, task string) *record.Restored {
	for _, r := range c.GetRestores() {
		if r.Incarnation == IncarnationOf(task) {
			return r
		}
	}
	return nil
}

// SetTrust replaces the certificates that tasks are launched with. It comes from the scheduler itself, which also sends
// them to running executors.
type SetTrust struct{ Trust api.Trust }

func (SetTrust) cost() int                 { return 1 }
func (SetTrust) subject(*requests) subject { return subject{} }

func (op SetTrust) apply(rq *requests) (Result, *Error) {
	rq.setTrust(op.Trust, rq.editCluster())
	return Result{}, nil
}

func (s *state) setTrust(trust api.Trust, cluster *record.Cluster) {
	s.trust = trust
	cluster.Trust = &record.Trust{Digest: trust.Digest()}
}
