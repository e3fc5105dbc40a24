package guarantees

import (
	"strings"
	"time"
)

// variation is a departure from the plain setting: in the spec, in the behavior of tasks, or in the service's past.
type variation struct {
	name  string
	spec  fields // is added to that of every version
	set   func(setting)
	needs func(setting) bool // nil if it goes with everything
}

// factors has the variations. Those of one factor exclude each other.
var factors = [][]*variation{
	{
		{name: "one-missing", set: after(takeLastAgent)},
		{name: "one-unready", set: after(stickLastInstance)},
		{name: "two-unready", set: after(stickAllButFirst)},
		{name: "one-lost", set: after(loseLastAgent)},
		{name: "crashed-early", set: after(crashAtStartup)},
	},
	{
		{name: "was-lax", set: func(s setting) { s.draft = lax }},
		{name: "was-strict", set: func(s setting) { s.draft = strict }},
	},
	{
		{name: "batch-2", needs: hasBatches, set: func(s setting) { s.batchSize = 2 }},
		{name: "batch-all", needs: hasBatches, set: func(s setting) { s.batchSize = maxInstances }},
	},
	{
		{name: "surge-1", needs: canSurge, set: func(s setting) { s.surge = 1 }},
		{name: "surge-2", needs: canSurge, set: func(s setting) { s.surge = 2 }},
		{name: "drops-stop-first", needs: canAddStopFirst,
			set: func(s setting) { s.exclusive = func(v version) bool { return v == firstVersion } }},
		{name: "adds-stop-first", needs: canAddStopFirst,
			set: func(s setting) { s.exclusive = func(v version) bool { return v != firstVersion } }},
	},
	{
		{name: "unavailable-0", needs: canSurge, set: func(s setting) { s.unavailableLimit = new(0) }},
		{name: "unavailable-2", needs: canSpareTwo, set: func(s setting) { s.unavailableLimit = new(2) }},
	},
	{
		{name: "min-1", needs: isCounted, set: func(s setting) { s.availability = 1 }},
		{name: "min-2", needs: canKeepTwo, set: func(s setting) { s.availability = 2 }},
	},
	{{name: "failures-1", set: tolerateOne}},
	{
		{name: "retries-0", set: func(s setting) { s.retries = 0 }},
		{name: "retries-2", set: func(s setting) { s.retries = 2 }},
	},
	{
		{name: "slow-stop", set: stopSlowly},
		{name: "stop-drain", set: func(s setting) { s.drainTime = 3 * time.Second },
			spec: fields{"stop": fields{"drain": "3s", "http": fields{"port": "http", "path": "/quit"}}}},
	},
	{
		{name: "never-replace", needs: isMovable, set: neverReplace},
		{name: "late-replace", set: replaceLate},
	},
	{{name: "long-deadline", set: func(s setting) { s.deadline = 2 * usualDeadline }}},
	{{name: "slow-ping", set: pingSlowly}},
	{
		{name: "ready-after", set: func(s setting) { s.readyAfter = 3 * time.Second },
			spec: fields{"ready": fields{"after": "3s"}}},
		{name: "health",
			spec: fields{"health": fields{"tcp": fields{"port": "http"}, "startup": "30s"},
				"ready": fields{"successes": successes}}},
		{name: "backoff", set: func(s setting) { s.restartDelay = 2 * time.Second },
			spec: fields{"restart": fields{"min": "2s", "max": "4m", "reset": "6m"}}},
	},
	{
		{name: "sidecar", set: func(s setting) { s.sidecar = steadySidecar }},
		{name: "broken-sidecar", set: func(s setting) { s.sidecar = brokenSidecar }},
		{name: "ignored-sidecar", set: func(s setting) { s.sidecar = ignoredSidecar },
			spec: fields{"update": fields{"ignore_sidecars": []string{sidecarName}}}},
		{name: "impatient-sidecar", set: func(s setting) { s.sidecar = impatientSidecar },
			spec: fields{"sidecars": []fields{{"name": sidecarName, "command": "proxy",
				"health": fields{"tcp": fields{"port": "http"}}, "restart": fields{"min": sidecarBackoff.String()}}}}},
		{name: "optional-sidecar", set: func(s setting) { s.sidecar = ignoredSidecar },
			spec: fields{"sidecars": []fields{{"name": sidecarName, "command": "proxy", "on_exit": "leave",
				"retries": 10}}}},
		{name: "periodic-sidecar", set: func(s setting) { s.sidecar = periodicSidecar }},
	},
	{ // an agent has room for one task anyway, so none of these takes capacity away
		{name: "limits", needs: isCounted, spec: fields{"limits": fields{"host": 1}}},
		{name: "spread", needs: isCounted, spec: fields{"spread": "host", "prefer": []string{"host = host1"}}},
		{name: "constraints", needs: isCounted, spec: fields{"constraints": []string{"host != other"},
			"min_share": fields{"host != spot": "50%"}, "apart": fields{"shop/devel/other": "host"}}},
		{name: "near", needs: isCounted, spec: fields{"near": fields{serviceKey: "zone"}}},
		{name: "fixed-port", needs: func(s setting) bool { return !s.hasLargeAgents() },
			spec: fields{"port_mappings": fields{"http": fields{"host": 31050}}}},
	},
	{
		{name: "announced", set: func(s setting) { s.isAnnounced = true }, spec: fields{
			"announce": fields{"serverset": "/web"}, "metrics": fields{"port": "http"}}},
		{name: "extras", set: func(s setting) { s.usesVault, s.usesImages = true, true }, spec: fields{
			"secrets": fields{"KEY": "vault:kv/shop#key"}, "priority": -1, "user": "nobody", "labels": fields{"tier": "web"},
			"resources": fields{"disk": "64MiB"},
			"env":       fields{"MODE": "test"}, "env_templates": fields{"LISTEN": "$(PORT_HTTP)"},
			"files":     fields{"web.conf": "quiet"},
			"artifacts": []fields{{"uri": "https://example.com/web.pex", "sha256": strings.Repeat("0", 64)}},
			"after":     []fields{{"name": "flush", "command": "flush"}}}},
	},
}

func hasBatches(s setting) bool  { return !s.phase.isBlueGreen }
func canSurge(s setting) bool    { return hasBatches(s) && !s.stopsFirst() }
func isCounted(s setting) bool   { return !s.service.isPerAgent }
func canSpareTwo(s setting) bool { return hasBatches(s) && !s.service.hasVolumes }
func canKeepTwo(s setting) bool  { return isCounted(s) && !(s.service.isAutoscaled && s.stopsFirst()) }
func isMovable(s setting) bool   { return !s.service.isPinned() }

func canAddStopFirst(s setting) bool {
	return hasBatches(s) && !s.service.stopsFirst && s.maxUnavailable() > 0
}

func after(degrade func(*world)) func(setting) { return func(s setting) { s.degrade = degrade } }

func tolerateOne(s setting) { s.tolerated = 1 }
func stopSlowly(s setting)  { s.stopsSlowly = true }
func pingSlowly(s setting)  { s.pingTimeout = slowPingTimeout }
func replaceLate(s setting) { s.replaceAfter = 3 * usualDeadline }

// neverReplace keeps unreachable tasks for as long as the kind of service allows.
func neverReplace(s setting) {
	replaceLate(s)
	if isMovable(s) {
		s.replaceAfter = never
	}
}

// useOneBatch moves all instances in one step, with the lowest possible limits.
func useOneBatch(s setting) {
	s.batchSize = maxInstances
	s.unavailableLimit = new(1)
	if canSurge(s) {
		s.surge = 1
		s.unavailableLimit = new(0)
	}
}
