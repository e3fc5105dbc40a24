package core

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/pem"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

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
