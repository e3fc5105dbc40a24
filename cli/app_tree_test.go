package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/layout"
)

// newRoot returns the tree of commands, with the one that package main adds.
func newRoot() *cobra.Command {
	return (&app{output: &output{}}).root([]*cobra.Command{{Use: "devcluster", DisableFlagParsing: true}})
}

// visibleCommands returns the commands that help shows, by their path without "perigee".
func visibleCommands() map[string]*cobra.Command {
	all := map[string]*cobra.Command{}
	for queue := slices.Clone(newRoot().Commands()); len(queue) > 0; queue = queue[1:] {
		if c := queue[0]; !c.Hidden {
			all[strings.TrimPrefix(c.CommandPath(), "perigee ")] = c
			queue = append(queue, c.Commands()...)
		}
	}
	return all
}

// missingVerbs lists the nouns that lack some of list, show, create and remove.
var missingVerbs = map[string]string{
	// deploy FILE creates them.
	"job":      "create",
	"workflow": "create",
	"volume":   "create",
	// deploy FILE and run JOB start them, and cancel and kill stop them. Their records expire.
	"deploy":       "create remove",
	"deploy-group": "create remove",
	"run":          "create remove",
	"task":         "create remove",
	// They record the past.
	"event":          "create remove",
	"output":         "create remove",
	"history task":   "create remove",
	"history run":    "create remove",
	"history deploy": "create remove",
	"history event":  "create remove",
	// They come from Mesos or the configuration. agent decommission retires an agent.
	"agent":      "create remove",
	"scheduler":  "create remove",
	"repository": "create remove",
	// login URL creates one.
	"context": "create",
	// Only the scheduler starts one.
	"quarantine": "create",
	// They are read-only, and the list has every field.
	"audit":    "show create remove",
	"endpoint": "show create remove",
	// A failed delivery creates one, and event show prints its event.
	"webhook dead-letter": "show create",
	// A cluster has exactly one.
	"history":  "list create remove",
	"identity": "list create remove",
	// A cluster has exactly one, and status shows it.
	"state": "list show remove",
	// A stage gets one with its first job, for good, and the list has every field.
	"user": "show create remove",
	// Your registry stores images.
	"image": "list show create remove",
}

func TestNouns_FollowTheRule(t *testing.T) {
	t.Parallel()
	all := visibleCommands()
	for name := range missingVerbs {
		require.NotNil(t, all[name], "an exception for %s, which is no command", name)
	}
	for path, c := range all {
		require.NotContains(t, []string{"add", "new", "get", "ls", "rm", "delete", "revoke"}, c.Name(), path)
		if !c.HasSubCommands() || path == "import" { // a verb, whose subcommands are its sources
			continue
		}
		require.True(t, hasMark(c, nounMark), "%s has verbs, so it belongs in nounSections", path)
		require.NotRegexp(t, "s$", path, "nouns are singular")
		has := func(verb string) bool { return all[path+" "+verb] != nil }
		require.False(t, has("create") && has("set"), "%s has two verbs for creating", path)
		missing := slices.DeleteFunc([]string{"list", "show", "create", "remove"}, func(verb string) bool {
			return has(verb) || verb == "create" && has("set")
		})
		require.ElementsMatch(t, strings.Fields(missingVerbs[path]), missing, "the verbs that %s lacks", path)
	}
}

func TestFlags_MeanTheSameEverywhere(t *testing.T) {
	t.Parallel()
	meanings := map[string]struct{ value, usage, companion string }{
		"from":  {"time", "at this time or later", "to"},
		"since": {"duration", "within this duration", ""},
		"group": {"string", "runs", ""},
		"plan":  {"", "^only show what would", ""},
		"wait":  {"", "^wait until", "timeout"},
	}
	all := visibleCommands()
	for path, c := range all {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				return
			}
			require.NotContains(t, []string{"until", "dry-run"}, f.Name, "%s: use --to or --plan", path)
			if f.Name == "watch" {
				require.Contains(t, []string{"list", "show"}, c.Name(), "%s: use --wait", path)
			}
			if want, ok := meanings[f.Name]; ok {
				value, usage := pflag.UnquoteUsage(f)
				require.Equal(t, want.value, value, "%s --%s", path, f.Name)
				require.Regexp(t, want.usage, usage, "%s --%s", path, f.Name)
				require.True(t, want.companion == "" || c.Flag(want.companion) != nil, "%s --%s", path, want.companion)
			}
		})
		require.True(t, c.Flag("detach") == nil || c.Flag("wait") != nil, "%s has --detach but no --wait", path)
	}
	for _, path := range []string{"rerun", "workflow rerun", "workflow backfill"} {
		require.NoError(t, all[path].ParseFlags([]string{"--plan", "--wait"}), path)
		require.Error(t, all[path].ValidateFlagGroups(), "%s cannot wait for a plan", path)
	}
}

func TestHelp_DescribesEverydayCommandsAndListsAll(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.Zero(t, Run(t.Context(), []string{"--help"}, Streams{Out: &out}, &cobra.Command{Use: "devcluster"}))
	lines := strings.Split(out.String(), "\n") // the last one is the shell's prompt
	const screen = 24
	require.LessOrEqual(t, len(lines), screen+len(everydayCommands))
	for _, name := range everydayCommands {
		require.Regexp(t, `(?m)^  `+name+` +[A-Z]\w+ `, strings.Join(lines[:screen], "\n"))
	}
	require.Contains(t, lines[0], "workflows")
	for _, line := range lines {
		require.LessOrEqual(t, layout.Width(line), 80, line)
	}
	_, lists, _ := strings.Cut(out.String(), "perigee VERB")
	for _, c := range newRoot().Commands() {
		listed := regexp.MustCompile(`(?m)^  .* ` + c.Name() + `(,|$)`).MatchString(lists)
		require.Equal(t, !c.Hidden, listed, c.Name())
	}
}

func TestCompletion_OffersNounsAndVerbs(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	for typed, want := range map[string]string{
		"jo": "job", "task ": "list show", "hold ": "create list remove show", "token re": "remove",
		"job show web/prod/sh": "web/prod/shop", "run ": "list show web/prod/sum", "hold create d": "deploys",
	} {
		_, out, _ := r.run(strings.Split("__completeNoDesc "+typed, " ")...)
		words, _, _ := strings.Cut(out, "\n:")
		require.Equal(t, strings.Fields(want), strings.Fields(words), typed)
	}
}

func TestNouns_ShowOneObject(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	r.responses["GET /v1/pools"] = api.Page[api.Pool]{Items: []api.Pool{{Name: "a/x"}, {Name: "a/db", Slots: 4}}}
	r.responses["GET /v1/tokens"] = api.Page[api.Token]{Items: []api.Token{{ID: "k1"}, {ID: "k2", Role: "viewer"}}}
	r.responses["GET /v1/jobs/web/prod/shop/deploys"] = api.Page[api.Deploy]{Items: []api.Deploy{{Number: 3}}}
	r.responses["GET /v1/jobs/web/prod/shop/deploys/3"] = api.Deploy{Number: 3, Message: "the latest"}
	for _, c := range []struct {
		typed, shown string
		code         int
	}{
		{"pool show a/db", "used +0 of 4", 0},
		{"pool show a/db -o json", `^{\s+"name": "a/db"`, 0},
		{"pool show a/none", "`perigee pool list`", exit.NotFound},
		{"token show k2", "role +viewer", 0},
		{"deploy show web/prod/shop", "the latest", 0},
		{"agent list 10.0.0.7 -o json", `^\[`, 0},
		{"deploy-group show build-1", "run list JOB --group build-1", exit.NotFound},
		{"workflow remove web/prod/shop --yes", "is not a workflow", exit.Usage},
		{"output download t-1", "pass --all", exit.Usage},
		{"task", "`perigee task` has list, show", exit.Usage},
		{"quota web", "unknown command", exit.Usage},
		{"quota show", "TEAM is missing", exit.Usage},
		{"deploy list", "JOB is missing", exit.Usage},
	} {
		code, out, errs := r.run(strings.Fields(c.typed)...)
		require.Equal(t, c.code, code, "%s: %s", c.typed, errs)
		require.Regexp(t, c.shown, out+errs, c.typed)
	}
	require.Empty(t, r.lastWrite())
}

func TestQuotaList_ListsAllTeamsEvenIfOneIsNamedList(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/quotas": api.Page[api.Quota]{Items: []api.Quota{{Team: "list"}, {Team: "other"}}},
	})
	_, out, errs := r.run("quota", "list")
	require.Regexp(t, `(?ms)^list .*^other `, out, errs)
}

func TestWorkflowRerun_FromIsOnlyATime(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	for _, target := range []string{"a/b/c", "a/b/c/20260105T013000Z"} {
		code, _, errs := r.run("workflow", "rerun", target, "--from", "load")
		require.Equal(t, exit.Usage, code)
		require.Contains(t, errs, "--task names a task")
	}
	require.Empty(t, r.lastWrite())
}
