package record

import (
	"maps"
	"slices"
	"strings"
)

// kinds maps each singleton key, and each prefix of keys, to a constructor of its records.
var kinds = map[string]func() Message{
	KeyCluster:          empty[Cluster],
	KeyFirehose:         empty[WebhookCursor],
	KeyLeader:           empty[Leader],
	KeyLeaderships:      empty[Leaderships],
	KeySigningKeys:      empty[SigningKeys],
	KeySuspect:          empty[Quarantine],
	KeyWebhookTail:      empty[WebhookTail],
	PrefixAccepted:      empty[AcceptedRuns],
	PrefixAgent:         empty[Agent],
	PrefixAreaHold:      empty[AreaHold],
	PrefixCoverage:      empty[Coverage],
	PrefixDeadLetter:    empty[DeadLetter],
	PrefixDedication:    empty[Dedication],
	PrefixDeferred:      empty[DeferredUpdates],
	PrefixDeploy:        empty[Deploy],
	PrefixEstimate:      empty[Estimate],
	PrefixGroup:         empty[Group],
	PrefixHeldMachine:   empty[HeldMachine],
	PrefixHold:          empty[Hold],
	PrefixHoldRequest:   empty[HoldRequest],
	PrefixIdempotency:   empty[IdempotentReply],
	PrefixInstance:      empty[Instance],
	PrefixJob:           empty[Job],
	PrefixJobGrants:     empty[JobGrants],
	PrefixParameters:    empty[SharedParameters],
	PrefixPool:          empty[Pool],
	PrefixQuarantine:    empty[Quarantine],
	PrefixQuota:         empty[Quota],
	PrefixRecorder:      empty[Recorder],
	PrefixReplyChunk:    empty[IdempotentReply],
	PrefixRepository:    empty[Repository],
	PrefixRollout:       empty[Rollout],
	PrefixRun:           empty[Run],
	PrefixRunGroup:      empty[RunGroup],
	PrefixSealed:        empty[Sealed],
	PrefixSecret:        empty[Secret],
	PrefixSignOut:       empty[SignOut],
	PrefixStageUser:     empty[StageUser],
	PrefixStop:          empty[Stop],
	PrefixTask:          empty[Task],
	PrefixToken:         empty[Token],
	PrefixUnrepaired:    empty[UnrepairedRun],
	PrefixUpstreams:     empty[Upstreams],
	PrefixVolume:        empty[Volume],
	PrefixWebhook:       empty[Webhook],
	PrefixWebhookCursor: empty[WebhookCursor],
}

func empty[T any, P interface {
	*T
	Message
}]() Message {
	return P(new(T))
}

// Kinds returns every singleton key and every prefix of keys, sorted.
func Kinds() []string { return slices.Sorted(maps.Keys(kinds)) }

// KindOf returns the element of Kinds that key belongs to, or "" if this version does not know it.
func KindOf(key string) string {
	if slash := strings.IndexByte(key, '/'); slash >= 0 {
		key = key[:slash+1]
	}
	if kinds[key] == nil {
		return ""
	}
	return key
}

// New returns an empty record of the type that belongs to key, or nil if this version does not know the type.
func New(key string) Message {
	kind := KindOf(key)
	if kind == "" {
		return nil
	}
	return kinds[kind]()
}
