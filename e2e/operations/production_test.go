package operations

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// production installs docs/operators/production.md. It changes only addresses, directories and the scheduler's user.
type production struct {
	*realCluster
	page      string
	files     map[string]string
	balancer  string   // host:port
	addresses []string // of the schedulers
	here      *strings.Replacer
	initCode  string
}

// blocksOf returns the blocks of a language in a section of a page.
func blocksOf(t *testing.T, page, section, language string) (blocks []string) {
	_, text, found := strings.Cut(page, "\n## "+section+"\n")
	require.True(t, found, "the page has no section %s", section)
	text, _, _ = strings.Cut(text, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, m[1])
	}
	require.NotEmpty(t, blocks, section)
	return blocks
}

func beginProduction(t *testing.T) *production {
	page, files := readPage(t, "production.md")
	c := startRealCluster(t, blocksOf(t, page, "Prepare Mesos and ZooKeeper", "json")[0])
	p := &production{realCluster: c, page: page, files: files, balancer: testport.Address(t)}
	pairs := []string{"z1:2181,z2:2181,z3:2181", c.zookeeper, "/etc/perigee/", c.dir + "/etc/",
		"perigee.example.com:7300", p.balancer, "bind :7300", "bind " + p.balancer,
		"-o perigee", "-o " + nonRootUser, "runuser -u perigee", "runuser -u " + nonRootUser,
		"systemctl enable --now perigee", ""}
	for i := range 3 {
		p.addresses = append(p.addresses, testport.Address(t))
		pairs = append(pairs, fmt.Sprintf("scheduler-%d.example.com:7300", i+1), p.addresses[i])
	}
	if !c.hasMesosTLS {
		pairs = append(pairs, "  tls: true\n  ca: /etc/perigee/mesos-ca.pem\n", "")
	}
	p.here = strings.NewReplacer(pairs...)
	require.NoError(t, os.Chown(c.dir+"/lib", int(c.user.Uid), int(c.user.Gid)))
	for i, address := range p.addresses {
		_, port, err := net.SplitHostPort(address)
		require.NoError(t, err)
		own := strings.NewReplacer("scheduler-1", fmt.Sprint("scheduler-", i+1), "listen: :7300", "listen: :"+port)
		p.write(fmt.Sprintf("etc/%d.yaml", i), own.Replace(files["/etc/perigee/perigee.yaml"]))
	}
	p.write("home/check.yaml", files["check.yaml"])
	return p
}

func (p *production) write(name, text string) {
	require.NoError(p, os.WriteFile(filepath.Join(p.dir, name), []byte(p.here.Replace(text)), 0o644))
}

// environment stands in for a scheduler's machine.
func (p *production) environment(machine int) []string {
	return []string{
		fmt.Sprintf("PERIGEE_CONFIG=%s/etc/%d.yaml", p.dir, machine),
		fmt.Sprintf("PERIGEE_HISTORY_URL=sqlite://%s/lib/%d.db", p.dir, machine),
		"PERIGEE_EXECUTOR_CACHE_DIR=" + p.dir + "/cache",
		"PATH=" + filepath.Dir(e2e.Built.Perigee) + ":" + os.Getenv("PATH") + ":/usr/sbin",
	}
}

// shell runs a script as root on a scheduler's machine.
func (p *production) shell(machine int, script string) string {
	p.Helper()
	home := filepath.Join(p.dir, "home")
	cmd := exec.CommandContext(p.ctx, "sh", "-ec", p.here.Replace(script))
	cmd.Dir = home
	cmd.Env = append(p.environment(machine), "HOME="+home, "PERIGEE_API=https://"+p.balancer,
		"PERIGEE_CA="+p.dir+"/etc/ca.pem")
	if p.initCode != "" {
		cmd.Env = append(cmd.Env, "PERIGEE_INIT_CODE="+p.initCode)
	}
	output, err := cmd.CombinedOutput()
	require.NoError(p, err, "%s\n%s", script, output)
	return string(output)
}

// follow runs the commands of a section.
func (p *production) follow(machine int, section string) string {
	p.Helper()
	return p.shell(machine, strings.Join(blocksOf(p.T, p.page, section, "sh"), ""))
}

// startScheduler stands in for systemd.
func (p *production) startScheduler(machine int, flags ...string) *program.Process {
	args := slices.Concat(p.environment(machine), []string{e2e.Built.Perigee, "scheduler"}, flags)
	cmd := exec.Command("env", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &p.user}
	s := p.start(program.UniqueName("scheduler"), cmd)
	_, err := s.Stdout.Await(p.ctx, "answers at https://")
	require.NoError(p, err, s.Stderr.String())
	return s
}

func (p *production) awaitReady(address string) {
	p.Helper()
	require.NoError(p, e2e.AwaitSchedulerReady(p.ctx, "https://"+address, client.WithAuthorities(p.authorities.Pool)))
}

func TestProduction_PageLeavesNothingForTheDoctor(t *testing.T) {
	t.Parallel()
	haproxy := testenv.Program(t, "haproxy")
	p := beginProduction(t)
	p.follow(0, "Configure the schedulers")
	p.follow(0, "Start the schedulers")
	var schedulers []*program.Process
	for i, address := range p.addresses {
		schedulers = append(schedulers, p.startScheduler(i))
		p.awaitReady(address)
	}
	p.write("etc/haproxy.cfg", blocksOf(t, p.page, "The load balancer", "haproxy")[0])
	balancer, err := program.StartWith(e2e.Built.Dir, filepath.Base(p.dir)+"-haproxy",
		exec.Command(haproxy, "-n", "500", "-f", p.dir+"/etc/haproxy.cfg"))
	require.NoError(t, err)
	defer func() { require.NoError(t, balancer.End(p.ctx, syscall.SIGKILL)) }()
	p.awaitReady(p.balancer)

	line, err := schedulers[0].Stderr.Await(p.ctx, "there is no token yet")
	require.NoError(t, err)
	p.initCode = e2e.InitCode.FindStringSubmatch(line)[1]
	require.Contains(t, p.follow(0, "Add two teams"), "the password has 13 characters")
	p.initCode = ""
	require.Contains(t, p.shell(0, "! PERIGEE_TOKEN_FILE=shop.token perigee run payments/prod/check"), "payments")

	// The other settings follow from the cluster's URL, and outlast the leader.
	p.write("home/api.yaml", "job: shop/prod/api\nkind: batch\nidentity: {api: true}\ncommand: echo at $PERIGEE_API.\n"+
		"resources: {cpus: 0.1, memory: 64MiB}\n")
	p.shell(0, "perigee deploy --yes api.yaml")
	for i := range schedulers {
		report := p.follow(i, "Check the setup")
		require.True(t, strings.HasSuffix(report, "\n0 failures, 0 warnings.\n"), report)
	}
	require.NoError(t, schedulers[0].End(p.ctx, syscall.SIGTERM))
	p.awaitReady(p.addresses[1])
	require.Contains(t, p.shell(1, "perigee run --logs shop/prod/api"), "at https://"+p.balancer+".")

	// With a wrong secret, the scheduler's error says what is wrong and where.
	stranger := p.startScheduler(0, "--mesos-secret", "wrong", "--journal-url", "file://"+p.dir+"/lib/other",
		"--journal-credentials", "", "--history-url", "none")
	_, err = stranger.Stderr.Await(p.ctx, "correct them, or the master's --credentials")
	require.NoError(t, err)
}
