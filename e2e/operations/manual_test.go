package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

var (
	terminal = regexp.MustCompile("(?s)```(?:console|sh)\n(.*?)```")
	madeID   = regexp.MustCompile(`Token ([a-z2-7]{10})`)
	headings = regexp.MustCompile(`^[A-Z]+( +[A-Z]+)+$`)
)

// manual runs the commands in the pages for operators, in its own directory, as a user whose token is
// stored by `perigee token init --save`.
type manual struct {
	*e2e.SecureCluster
	at      *e2e.SecureScheduler
	home    string
	code    string   // for the first token
	replace []string // pairs of names on the pages and their replacements
	config  string   // the scheduler's, for commands that read it
	played  int
}

// play runs the commands of a section.
func (m *manual) play(page, section string) {
	m.Helper()
	text, err := os.ReadFile("../../docs/" + docs.Path(page))
	require.NoError(m, err)
	_, rest, found := strings.Cut(string(text), "# "+section+"\n")
	require.True(m, found, "%s.md has no section %s", page, section)
	rest, _, _ = strings.Cut(rest, "\n##")
	blocks := terminal.FindAllStringSubmatch(rest, -1)
	require.NotEmpty(m, blocks, section)
	for _, block := range blocks {
		lines := strings.Split(block[1], "\n")
		for i, line := range lines {
			command, isPrompt := strings.CutPrefix(strings.TrimSpace(line), "$ ")
			command = strings.TrimPrefix(command, "runuser -u perigee -- ")
			if !isPrompt && !strings.HasPrefix(block[0], "```sh") || !strings.HasPrefix(command, "perigee ") ||
				strings.HasPrefix(command, "perigee scheduler --") || strings.HasPrefix(command, "perigee doctor") {
				continue
			}
			out := m.run(command)
			if isPrompt && headings.MatchString(lines[i+1]) {
				require.Equal(m, strings.Fields(lines[i+1]), strings.Fields(strings.SplitN(out, "\n", 2)[0]), command)
			}
		}
	}
}

func (m *manual) run(command string) string {
	m.Helper()
	command = strings.NewReplacer(m.replace...).Replace(command)
	if strings.Contains(command, "state restore") && !strings.Contains(command, "--plan") {
		command += " --yes" // no terminal to confirm on
	}
	c := exec.CommandContext(m.Ctx, "sh", "-c", command)
	c.Dir = m.home
	c.Env = append(program.Environment(m.at.URL), "PERIGEE_CA="+m.Authority.File, "XDG_CONFIG_HOME="+m.home,
		"PERIGEE_INIT_CODE="+m.code, "PERIGEE_CONFIG="+m.config,
		"PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"))
	out, err := c.CombinedOutput()
	require.NoError(m, err, "%s\n%s", command, out)
	m.played++
	if id := madeID.FindSubmatch(out); id != nil {
		m.replace = append([]string{"435namd367", string(id[1])}, m.replace...)
	}
	return string(out)
}

// The commands in the manual work as described, from the first token to a restored backup.
func TestManual_CommandsForOperators(t *testing.T) {
	t.Parallel()
	g := e2e.StartSecureCluster(t, 3)
	m := &manual{SecureCluster: g, at: g.Schedulers[1], home: t.TempDir()}
	line, err := g.Schedulers[0].Stderr.Await(g.Ctx, "there is no token yet")
	require.NoError(t, err)
	code := e2e.InitCode.FindStringSubmatch(line)
	require.NotNil(t, code, line)
	m.code = code[1]

	m.config = filepath.Join(m.home, "perigee.yaml")
	require.NoError(t, os.WriteFile(m.config, fmt.Appendf(nil, `
api: {tls: {cert: %[1]s/cert-0.pem, key: %[1]s/key-0.pem}}
access: {mode: token}
journal: {url: %[2]q}
history: {url: none}
mesos: {master: %[3]q, framework_name: %[4]s}
`, g.Dir, g.Journal, g.Master, filepath.Base(g.Dir)), 0o600))
	m.play("access", "Set up access control")
	job := g.Job("prod")
	text, err := os.ReadFile(job)
	require.NoError(t, err)
	require.NoError(t,
		os.WriteFile(job, []byte(strings.Replace(string(text), "web/prod/site", "payments/prod/checkout", 1)), 0o600))
	m.run("perigee deploy --yes " + job)
	m.run("perigee kill payments/prod/checkout/0 --reason hangs")
	m.play("access", "Tokens")
	m.play("access", "Rotate and revoke tokens")
	m.play("access", "Audit log")
	require.Contains(t, m.run("perigee audit list --job payments/prod/checkout"), "kill-task")
	m.play("threat-model", "Backups")
	m.play("failures", "Find out why a task ended")
	killed := regexp.MustCompile(`(\S+) +killed`).
		FindStringSubmatch(m.run("perigee task list payments/prod/checkout --ended"))
	require.NotNil(t, killed)
	require.Regexp(t, `stopping +killed by ann .*: hangs`, m.run("perigee task show "+killed[1]))
	m.play("monitoring", "Set it up")
	m.play("operations", "Change the leader")
	m.replace = append(m.replace, "file:///var/lib/perigee/journal", g.Journal, "/var/lib/perigee/", m.home+"/")
	m.play("operations", "Back up and restore")

	require.NoError(t,
		os.WriteFile(job,
			[]byte(strings.Replace(string(text), "web/prod/site", "payments/prod/checkout", 1)+
				"labels: {image: broken}\n"), 0o600))
	m.run("perigee deploy --yes -m 'base image 7f3' " + job)
	m.play("incidents", "Start here")
	m.play("incidents", "Stop a mistaken deploy everywhere")
	require.Regexp(t, `rollback to 1 `, m.run("perigee deploy list payments/prod/checkout"))

	for _, s := range g.Schedulers {
		end, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		require.NoError(t, s.End(end, syscall.SIGTERM))
		cancel()
	}
	m.play("operations", "Restore")

	page, err := os.ReadFile("../../docs/operators/incidents.md")
	require.NoError(t, err)
	open := regexp.MustCompile(`(?m)perigee (scheduler --access-mode open .*)$`).FindSubmatch(page)
	require.NotNil(t, open)
	s, err := program.Start(e2e.Built.Dir, filepath.Base(g.Dir)+"-open", e2e.Built.Perigee,
		append(strings.Fields(strings.Replace(string(open[1]), ":7300", ":0", 1)), "--config", m.config)...)
	require.NoError(t, err)
	g.StopOnCleanup(s)
	line, err = s.Stdout.Await(g.Ctx, "answers at http://")
	require.NoError(t, err)
	_, url, _ := strings.Cut(line, "answers at ")
	require.NoError(t, e2e.AwaitSchedulerReady(g.Ctx, url))
	m.at, m.replace = &e2e.SecureScheduler{Process: s, URL: url}, []string{"http://127.0.0.1:7300", url}
	m.play("incidents", "The admin token is lost")
	require.GreaterOrEqual(t, m.played, 30)
}
