package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// oldSpellings pairs each spelling of an earlier release with the current one. The reference shows this table.
var oldSpellings = [][]string{
	{"jobs", "job list"},
	{"remove JOB", "job remove JOB"},
	{"tasks", "task list"},
	{"task TASK", "task show TASK"},
	{"runs JOB", "run list JOB"},
	{"deploys JOB", "deploy list JOB"},
	{"deploys JOB NUMBER", "deploy show JOB NUMBER"},
	{"groups", "deploy-group list"},
	{"groups GROUP", "deploy-group show GROUP"},
	{"agents", "agent list"},
	{"agents HOST", "agent show HOST"},
	{"agents drain HOST", "agent drain HOST"},
	{"events", "event list"},
	{"endpoints JOB", "endpoint list JOB"},
	{"outputs TASK", "output list TASK"},
	{"outputs TASK FILE", "output download TASK FILE"},
	{"images warm IMAGE", "image warm IMAGE"},
	{"notify add URL", "notification create URL"},
	{"notify list", "notification list"},
	{"audit", "audit list"},
	{"hold", "hold list"},
	{"pool", "pool list"},
	{"quarantine", "quarantine list"},
	{"quota", "quota list"},
	{"volume", "volume list"},
	{"volumes", "volume list"},
	{"history", "history show"},
	{"identity", "identity show"},
	{"quota TEAM", "quota show TEAM"},
	{"hold deploys --reason TEXT", "hold create deploys --reason TEXT"},
	{"hold --end deploys", "hold remove deploys"},
	{"quarantine release NAME", "quarantine remove NAME"},
	{"token revoke TOKEN", "token remove TOKEN"},
	{"history tasks", "history task list"},
	{"history task TASK", "history task show TASK"},
	{"history runs", "history run list"},
	{"history run JOB/RUN", "history run show JOB/RUN"},
	{"history deploys", "history deploy list"},
	{"history deploy JOB NUMBER", "history deploy show JOB NUMBER"},
	{"history events", "history event list"},
	{"history event ID", "history event show ID"},
	{"webhook dead-letters ID", "webhook dead-letter list ID"},
	{"webhook dead-letters ID --drop", "webhook dead-letter remove ID"},
	{"workflow runs JOB", "workflow grid JOB"},
	{"workflow rerun JOB/RUN --from TASK", "workflow rerun JOB/RUN --task TASK"},
	{"workflow rerun JOB --since DATE --until DATE", "workflow rerun JOB --from DATE --to DATE"},
	{"state restore FILE --dry-run", "state restore FILE --plan"},
}

// TestOldSpellings_MatchTheNewOnes runs both spellings, and compares their requests, output and exit status. Package
// compat checks that no released command or flag is gone.
func TestOldSpellings_MatchTheNewOnes(t *testing.T) {
	t.Parallel()
	values := strings.NewReplacer("JOB", "web/prod/shop", "RUN", "20260105T013000Z", "TASK", "t-1", "NUMBER", "3",
		"HOST", "10.0.0.7", "URL", "mailto:a@example.com", "DATE", "2026-01-05", "IMAGE", "example.com/app:1",
		"--drop", "--drop --yes", "dead-letter remove", "dead-letter remove --yes", "remove JOB",
		"remove web/prod/shop --yes")
	run := func(line string) []any {
		r := newSampleAPI(t)
		code, out, errs := r.run(strings.Fields(values.Replace(line))...)
		require.NotEqual(t, codeUsage, code, "%s: %s", line, errs)
		r.mu.Lock()
		defer r.mu.Unlock()
		return []any{code, ages.ReplaceAllString(out, "AGE"), errs, r.requests}
	}
	listed := ""
	for _, pair := range oldSpellings {
		require.Equal(t, run(pair[0]), run(pair[1]), pair[0])
		listed += "perigee " + pair[0] + " \n"
	}
	parents := visibleCommands()
	parents[""] = newRoot()
	for _, parent := range parents {
		for _, c := range parent.Commands() {
			if c.Hidden && foreignCommands[c.Name()] == "" {
				require.Contains(t, listed, c.CommandPath()+" ")
			}
		}
	}
}

var ages = regexp.MustCompile(`\b[\d.]+m?s\b *`)

func TestOldSpellings_WithNamesThatAreVerbs(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"list", "show"} {
		spec := "job: a/b/" + name + "\nkind: service\ncommand: x\nresources: {cpus: 1, memory: 64MiB}\n"
		require.NoError(t, os.WriteFile(name, []byte(spec), 0o600))
		for _, line := range []string{"deploy X", "deploy --yes X -d", "-o json deploy X", "deploy -yf X", "apply X"} {
			r := newSampleAPI(t)
			r.run(strings.Fields(strings.ReplaceAll(line, "X", name))...)
			require.Contains(t, r.lastWrite(), "a/b/"+name, line)
		}
		r := newFakeAPI(t, map[string]any{
			"GET /v1/quotas":         api.Page[api.Quota]{Items: []api.Quota{{Team: name}, {Team: "other"}}},
			"GET /v1/quotas/" + name: api.Quota{Team: name},
			"GET /v1/agents":         api.Page[api.Agent]{Items: []api.Agent{{Host: name}, {Host: "other"}}},
			"GET /v1/tasks":          api.Page[api.Task]{},

			"GET /v1/jobs/a/b/c/deploys": api.Page[api.Deploy]{},
		})
		for _, command := range []string{"quota", "agents"} {
			code, out, errs := r.run(command, name, "-o", "json")
			require.Zero(t, code, errs)
			require.Contains(t, out, `: "`+name+`"`)
			require.NotContains(t, out, `: "other"`)
		}
		code, _, errs := r.run("deploy", "list", "a/b/c")
		require.Zero(t, code, errs)
		require.Empty(t, r.lastWrite(), "with a job, list is the verb")
	}
}

func TestOldSpellings_TaskNamedLikeADate(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	r.run("workflow", "rerun", "a/b/c/20260105T013000Z", "--from", "2026-01-01")
	require.Contains(t, r.lastWrite(), `"from":["2026-01-01"]`)
}
