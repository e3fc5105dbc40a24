package core

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"slices"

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

// setTrust also records when a CA was last added. Executors of earlier versions do not report their CAs, so only the
// time of their launch shows that they lack one.
func (s *state) setTrust(trust api.Trust, cluster *record.Cluster) {
	s.trust = trust
	before := cluster.Trust
	after := &record.Trust{
		Digest:       trust.Digest(),
		Fingerprints: fingerprintsOf(trust.CA), AddedAt: before.GetAddedAt(),
		AgentFingerprints: fingerprintsOf(trust.AgentCA), AgentAddedAt: before.GetAgentAddedAt(),
	}
	if before != nil && hasGained(before.Fingerprints, after.Fingerprints) {
		after.AddedAt = s.now
	}
	if before != nil && hasGained(before.AgentFingerprints, after.AgentFingerprints) {
		after.AgentAddedAt = s.now
	}
	cluster.Trust = after
}

func hasGained(before, after []uint64) bool {
	return slices.ContainsFunc(after, func(fingerprint uint64) bool { return !slices.Contains(before, fingerprint) })
}

func fingerprintsOf(certificates string) (all []uint64) {
	for block, rest := pem.Decode([]byte(certificates)); block != nil; block, rest = pem.Decode(rest) {
		sum := sha256.Sum256(block.Bytes)
		all = append(all, binary.BigEndian.Uint64(sum[:]))
	}
	return all
}
