package daemon_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// factSource says which fields of a route's responses are stored facts. All others are texts for people, depend on the
// present, or are computed from the facts, and may change between releases.
type factSource struct {
	route  string // regular expression
	key    string // fields that identify an item of a list
	fields string // each includes the fields below it
}

const (
	jobRoute = `/v1/jobs/[^/]+/[^/]+/[^/]+`

	jobFacts = "job kind created_at deploy instances spec paused pause_reason skip_health next_run " +
		"timed.action timed.until timed.by workflow active_runs deploy_group.id latest_deploy.number " +
		"tasks.pending tasks.running tasks.ready tasks.stopping"
	deployFacts = "job number kind state from of digest spec author message links group created_at ended_at updated " +
		"instances rollout.phase rollout.strategy rollout.step rollout.steps rollout.target rollout.back " +
		"rollout.progress.instance rollout.progress.deploy rollout.progress.task rollout.progress.moved"
	taskFacts = "deploy instance run attempt state ready agent host ports asked exit_code stopping sandbox " +
		"created_at launched_at running_at ready_at ended_at used"
	runFacts = "job id deploy state group parameters values priority instant interval part task attempts failures " +
		"retries requested_by created_at started_at ended_at"
	workflowFacts = runFacts + " tasks.name tasks.job tasks.state tasks.run tasks.values tasks.items " +
		"tasks.started_at tasks.ended_at"
	repositoryFacts = "name teams commit jobs.job jobs.file jobs.commit jobs.deploy jobs.state"
)

var factSources = []factSource{
	{"/v1/jobs", "job", "kind deploy"},
	{jobRoute, "", jobFacts},
	{jobRoute + `/deploys/\d+`, "", deployFacts},
	{jobRoute + "/endpoints", "", "endpoints"},
	{jobRoute + "/gaps", "start", "end"},
	{jobRoute + "/runs", "id", runFacts},
	{jobRoute + "/workflow-runs/[^/]+", "", workflowFacts},
	{"/v1/tasks", "job id", taskFacts},
	{"/v1/deploy-groups", "id", "state members author message created_at ended_at"},
	{"/v1/agents", "id", "host hold.state hold.area hold.reason hold.by hold.at hold.until"},
	{"/v1/holds", "work", "reason by at until"},
	{"/v1/quotas", "team", "weight production other by at"},
	{"/v1/pools", "name", "slots stages used holders by at"},
	{"/v1/volumes", "id", "job instance name state size disk agent host reserved task created_at"},
	{"/v1/secrets", "name", "versions users"},
	{"/v1/tokens", "id", "team role stages description state created_at created_by expires_at revoked_at revoked_by"},
	{"/v1/identity", "", "keys"},
	{"/v1/identity/grants", "job team", "role stages created_at created_by"},
	{"/v1/webhooks", "id", "url team job types description state secrets dead_letters created_at created_by"},
	{"/v1/webhooks/[^/]+/dead-letters", "event", "type job time attempts first_at last_at"},
	{"/v1/repositories", "name", repositoryFacts},
	{"/v1/repositories/[^/]+", "", repositoryFacts},
	{"/v1/quarantines", "kind name", "at"},
	{"/v1/audit", "id", "time actor operation token team job object before after"},
	{"/v1/history/tasks", "job id", taskFacts},
	{"/v1/history/runs", "job id", runFacts},
	{"/v1/history/deploys", "job number", deployFacts},
	{"/v1/history/events", "id", "type subject time data.actor data.job data.task data.run data.deploy data.state"},
}

// facts has values by names such as "/v1/tasks: web/prod/shop ab12-000003: state". An item of a list is a fact, too.
type facts map[string]any

const listed = "listed"

// factsOf extracts the facts from responses, which are given by path.
func factsOf(t *testing.T, responses map[string]any) facts {
	t.Helper()
	all := facts{}
	for path, response := range responses {
		route, _, _ := strings.Cut(path, "?")
		i := slices.IndexFunc(factSources, func(s factSource) bool {
			return regexp.MustCompile("^" + s.route + "$").MatchString(route)
		})
		require.NotEqual(t, -1, i, "factSources lacks %s", route)
		source := factSources[i]
		fields := strings.Fields(source.fields)
		if source.key == "" {
			all.add(route+": ", "", response, fields)
			continue
		}
		for _, item := range itemsOf(response) {
			name := route + ":"
			for _, field := range strings.Fields(source.key) {
				name += fmt.Sprint(" ", item[field])
			}
			all[name] = listed
			all.add(name+": ", "", item, fields)
		}
	}
	return all
}

// releasedFacts returns the facts that the release has reported, in today's terms.
func (r *releasedState) releasedFacts() facts {
	all := factsOf(r.T, r.Responses)
	// With persistent volumes, update.on_failure has no default, since setting it is a decision.
	maps.DeleteFunc(all, func(name string, _ any) bool {
		return strings.Contains(name, "store/prod/db") && strings.HasSuffix(name, ".spec.update.on_failure")
	})
	// Releases have shown defaults for these two. No stored spec of theirs sets missed to skip, or a deadline.
	for name, value := range all {
		if schedule, ok := strings.CutSuffix(name, ".schedule.missed"); ok && value == "skip" {
			delete(all, name)
			delete(all, schedule+".schedule.deadline")
		}
	}
	if r.release != "19a368b" {
		return all
	}
	for name, value := range all {
		// It also calls a task skipped if a task that it needs has failed, which happens only to publish.
		if task, ok := strings.CutSuffix(name, ".state"); ok && value == "skipped" && all[task+".name"] == "publish" {
			all[name] = "upstream_failed"
		}
		// It shows the defaults for a process in the spec of a workflow, which has none. They are not stored.
		for _, section := range []string{".logs.", ".stop."} {
			if spec, _, ok := strings.Cut(name, section); ok && all[spec+".kind"] == "workflow" {
				delete(all, name)
			}
		}
	}
	return all
}

func itemsOf(response any) (items []map[string]any) {
	page, _ := response.(map[string]any)
	list, _ := page["items"].([]any)
	for _, item := range list {
		items = append(items, item.(map[string]any))
	}
	return items
}

// add adds those leaves of a JSON value that are among the fields. field is the value's own, without indexes.
func (f facts) add(name, field string, value any, fields []string) {
	isFact := slices.ContainsFunc(fields, func(fact string) bool { return strings.HasPrefix(field, fact+".") })
	switch value := value.(type) {
	case map[string]any:
		for key, v := range value {
			f.add(name+"."+key, field+key+".", v, fields)
		}
	case []any:
		if isFact {
			f[name+" length"] = len(value)
		}
		for i, v := range value {
			f.add(fmt.Sprintf("%s[%d]", name, i), field, v, fields)
		}
	default:
		if isFact {
			f[name] = value
		}
	}
}

// differences lists the facts that are lost or changed, and the new items of lists. New fields are allowed.
func (f facts) differences(now facts) (all []string) {
	for name, value := range f {
		if now[name] != value {
			all = append(all, fmt.Sprintf("%s was %v, and is %v", name, value, now[name]))
		}
	}
	for name, value := range now {
		if value == listed && f[name] == nil {
			all = append(all, name+" is new")
		}
	}
	slices.Sort(all)
	return all
}

// without returns the facts whose names and values mention none of the texts.
func (f facts) without(texts ...string) facts {
	kept := maps.Clone(f)
	maps.DeleteFunc(kept, func(name string, value any) bool {
		line := fmt.Sprint(name, " ", value)
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(line, text) })
	})
	return kept
}
