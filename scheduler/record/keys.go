package record

import (
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"
)

// Version is the version of today's records, which Cluster.RecordVersion stores. Package migrate raises older states to
// it. Increase it with each release that needs a migration across records.
const Version = 1

// Keys of singleton records.
const (
	KeyCluster     = "cluster"
	KeyLeader      = "leader"
	KeyLeaderships = "leaderships"
	KeySigningKeys = "signingkeys"
	KeyWebhookTail = "webhooktail"
	KeyFirehose    = "firehose" // a WebhookCursor with this id
	KeySuspect     = "suspect"  // a Quarantine that applies if the leader dies now
)

// Prefixes of all other keys. Keys of the same job sort naturally: deploys by number, scheduled runs by
// instant.
const (
	PrefixJob         = "job/"
	PrefixDeploy      = "deploy/"
	PrefixRollout     = "rollout/"
	PrefixInstance    = "instance/"
	PrefixGroup       = "group/"
	PrefixRun         = "run/"
	PrefixTask        = "task/"
	PrefixIdempotency = "idempotency/"
	PrefixRecorder    = "recorder/"
	PrefixAgent       = "agent/"
	PrefixHold        = "hold/"
	PrefixAreaHold    = "areahold/"
	PrefixDedication  = "dedication/"
	PrefixQuota       = "quota/"
	PrefixStageUser   = "stageuser/"
	PrefixStop        = "stop/"
	PrefixUpstreams   = "upstreams/"
	PrefixEstimate    = "estimate/"
	PrefixSecret      = "secret/"
	PrefixSealed      = "sealed/"
	PrefixCoverage    = "coverage/"
	PrefixPool        = "pool/"
	PrefixRepository  = "repository/"
	PrefixQuarantine  = "quarantine/"
	PrefixDeferred    = "deferred/"
	PrefixReplyChunk  = "replychunk/"
	PrefixAccepted    = "accepted/"

	PrefixWebhook       = "webhook/"
	PrefixWebhookCursor = "webhookcursor/"
	PrefixDeadLetter    = "deadletter/"
	PrefixToken         = "token/"
	PrefixJobGrants     = "jobgrants/"
)

// JobKey returns the key of a job, given as "team/stage/name".
func JobKey(job string) string { return PrefixJob + job }

// DeployKey returns the key of a deploy.
func DeployKey(job string, number uint32) string {
	digits := strconv.FormatUint(uint64(number), 10)
	// Faster than Sprintf, as lists of jobs need many keys.
	return PrefixDeploy + job + "/" + "00000000"[min(len(digits), 8):] + digits
}

// RolloutKey returns the key of a job's rollout.
func RolloutKey(job string) string { return PrefixRollout + job }

// InstanceKey returns the key of an instance of a service.
func InstanceKey(job string, number uint32) string {
	return PrefixInstance + job + "/" + strconv.FormatUint(uint64(number), 10)
}

// GroupKey returns the key of a deploy group.
func GroupKey(id string) string { return PrefixGroup + id }

// RunKey returns the key of a run.
func RunKey(job, id string) string { return PrefixRun + job + "/" + id }

// TaskKey returns the key of a task.
func TaskKey(id string) string { return PrefixTask + id }

// IdempotencyKey returns the key of the stored response to a request.
func IdempotencyKey(key string) string { return PrefixIdempotency + key }

// ScopedKey makes an idempotency key private to owner. If owner is empty, all callers share the key.
func ScopedKey(owner, key string) string {
	if owner == "" {
		return key
	}
	return owner + "/" + key
}

// RecorderKey returns the key of a scheduler's recorder.
func RecorderKey(address string) string { return PrefixRecorder + address }

// KeyOf returns the key of a task, run, deploy or shared parameters.
func KeyOf(m Message) string {
	switch m := m.(type) {
	case *Task:
		return TaskKey(m.Id)
	case *Run:
		return RunKey(m.Job, m.Id)
	case *Deploy:
		return DeployKey(m.Job, m.Number)
	case *SharedParameters:
		return ParametersKey(m.Job, m.Id)
	}
	panic(fmt.Sprintf("record: no key of a %T", m))
}

// WebhookKey returns the key of a webhook.
func WebhookKey(id string) string { return PrefixWebhook + id }

// WebhookCursorKey returns the key of a webhook's cursor.
func WebhookCursorKey(id string) string { return PrefixWebhookCursor + id }

// DeadLetterKey returns the key of an event that could not be delivered to a webhook. The keys of a
// webhook's dead letters sort in the order of their events.
func DeadLetterKey(webhook string, at *Position) string {
	return fmt.Sprintf("%s%s/%s-%020d-%010d", PrefixDeadLetter, webhook, at.GetIncarnation(),
		at.GetIndex(), at.GetOrdinal())
}

// AgentKey returns the key of an agent.
func AgentKey(id string) string { return PrefixAgent + id }

// HoldKey returns the key under which earlier releases stored the hold on a machine.
func HoldKey(host string) string { return PrefixHold + host }

// AreaHoldKey returns the key under which earlier releases stored the hold on an area.
func AreaHoldKey(area string) string { return PrefixAreaHold + area }

// DedicationKey returns the key of the dedication of a host, or of attribute=value.
func DedicationKey(selector string) string { return PrefixDedication + selector }

// QuotaKey returns the key of a team's quota.
func QuotaKey(team string) string { return PrefixQuota + team }

// StageUserKey returns the key of the user of a stage, which is written as team/stage.
func StageUserKey(stage string) string { return PrefixStageUser + stage }

// StopKey returns the key of a cluster-wide stop.
func StopKey(kind string) string { return PrefixStop + kind }

// UpstreamsKey returns the key of the upstreams of a job's load balancer.
func UpstreamsKey(job string) string { return PrefixUpstreams + job }

// EstimateKey returns the key of an estimate.
func EstimateKey(job, runs string) string { return PrefixEstimate + job + "/" + runs }

// CoverageKey returns the key of a job's coverage.
func CoverageKey(job string) string { return PrefixCoverage + job }

// PoolKey returns the key of a pool, given as team/name.
func PoolKey(name string) string { return PrefixPool + name }

// SecretKey returns the key of a stored secret, given as team/name or team/stage/name.
func SecretKey(name string) string { return PrefixSecret + name }

// SealedKey returns the key of the encrypted value of a secret's field, which a version has set.
func SealedKey(secret, field string, version uint32) string {
	return fmt.Sprintf("%s%s/%s/%08d", PrefixSealed, secret, field, version)
}

// RepositoryKey returns the key of a Git repository.
func RepositoryKey(name string) string { return PrefixRepository + name }

// QuarantineKey returns the key of the quarantine of a job, deploy group or repository.
func QuarantineKey(kind, name string) string { return PrefixQuarantine + kind + "/" + name }

// DeferredKey returns the key of a quarantined task's deferred status updates.
func DeferredKey(task string) string { return PrefixDeferred + task }

// ReplyChunkKey returns the key of the nth continuation of a stored reply, from 1.
func ReplyChunkKey(key string, n int) string { return PrefixReplyChunk + key + "/" + strconv.Itoa(n) }

// AcceptedKey returns the key of accepted runs.
func AcceptedKey(job string, sequence uint64) string {
	return PrefixAccepted + job + "/" + strconv.FormatUint(sequence, 10)
}

// TokenKey returns the key of a token.
func TokenKey(id string) string { return PrefixToken + id }

// Message is any record.
type Message = proto.Message
