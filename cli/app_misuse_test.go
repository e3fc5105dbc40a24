package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/layout"
)

// TestMisuse checks that errors in a command line are explained in plain words, with advice.
func TestMisuse(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	for typed, message := range map[string]string{
		"scale web/prod/shop": "INSTANCES is missing: write `perigee scale JOB... INSTANCES`\n" +
			"`perigee scale --help` shows its usage",
		"logs":                            "JOB[/INSTANCE|/RUN]|TASK is missing",
		"skip-health web/prod/shop":       "--for or --off is missing",
		"describe job web/prod/shop":      "\"job\" is not a job: write it as team/stage/name",
		"run web/prod/sum to=3":           "a parameter is written --param to=3",
		"history task list web/prod/shop": "write --job web/prod/shop",
		"history web/prod/shop":           "`perigee history task list --job web/prod/shop`",
		"job delete":                      "unknown command \"delete\": did you mean `perigee job remove`?",
		"token lst":                       "unknown command \"lst\": did you mean `perigee token list`?",
		"runs":                            "did you mean `perigee run list`?",
		"workflow runs":                   "did you mean `perigee workflow grid`?",
		"webhook nosuch":                  "unknown command \"nosuch\"\n`perigee webhook --help` lists the commands",
		"stat":                            "did you mean `perigee state` or `perigee status`?",
		"nosuchverb":                      "unknown command \"nosuchverb\"\n`perigee --help` lists the commands",
		"status web/prod/shop/0":          "`perigee task show web/prod/shop/0` shows it",
		"run shop.yaml":                   "`perigee deploy shop.yaml` deploys",
		"logs web/prod/shop -n":           "--lines needs a value",
		"logs web/prod/shop -n all":       "--lines all: it must be a whole number",
		"logs web/prod/shop -n " + "99999999999999999999": "the number is too large",
		"logs web/prod/shop --previus":                    "unknown flag --previus: did you mean --previous?",
		"pause web/prod/shop --for 3x":                    "--for: \"3x\" is not a duration",
		"deploy shop.yaml --dry-run":                      "unknown flag --dry-run: `perigee plan FILE`",
		"deploy shop.yaml --wait --detach":                "--detach and --wait exclude each other",
		"job list -w":                                     "unknown flag -w: `perigee event list -f`",
		"scale web/prod/shop --replicas=3":                "`perigee scale JOB 3`",
		"pause web/prod/shop --for 40d":                   "--for 960h: it must be more than 0 and at most 30d",
		"scale web/prod/shop -1":                          "must be 0 or more",
	} {
		code, out, errs := r.run(strings.Fields(typed)...)
		require.Equal(t, exit.Usage, code, typed)
		require.Empty(t, out, typed)
		require.Contains(t, errs, message, typed)
	}
	code, _, errs := r.run("webhook")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "dead-letter")
}

// TestHelp_FitsTheTerminal checks that descriptions of flags wrap between words.
func TestHelp_FitsTheTerminal(t *testing.T) {
	t.Parallel()
	p := openPTY(t)
	require.Zero(t,
		Run(t.Context(), []string{"deploy", "--help"}, Streams{In: strings.NewReader(""), Out: p.slave, Err: p.slave}))
	p.await("~/.config/perigee/token")
	_, flags, _ := strings.Cut(p.text(), "\nFlags:")
	require.Contains(t, flags, "--idempotency-key")
	for line := range strings.Lines(flags) {
		require.LessOrEqual(t, layout.Width(strings.TrimRight(line, "\r\n")), 80, line)
	}
}
