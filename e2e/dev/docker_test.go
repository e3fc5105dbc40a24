package dev

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// developer is a user without root, who runs `perigee dev --docker`.
type developer struct {
	*testing.T
	engine                  *dockertest.Engine
	home, listen, firstPort string
}

const developerID = 65534 // nobody

func newDeveloper(t *testing.T) *developer {
	d := &developer{T: t, engine: dockertest.New(t), listen: testport.Address(t), firstPort: devPorts(t),
		home: filepath.Join(e2e.Built.Dir, program.UniqueName("developer"))}
	require.NoError(t, os.Mkdir(d.home, 0o700))
	require.NoError(t, os.Chown(d.home, developerID, developerID))
	require.NoError(t, program.Command(".", nil, "/bin/cp", dockertest.CLI(), d.home)) // out of root's home
	return d
}

func (d *developer) command(args ...string) *exec.Cmd {
	env := []string{"-i", "HOME=" + d.home, "PATH=" + d.home + ":/usr/bin:/bin", "DOCKER_HOST=" + d.engine.Host()}
	cmd := exec.Command("env", append(env, args...)...)
	cmd.Dir = d.home
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: developerID, Gid: developerID}}
	return cmd
}

func (d *developer) startDev(flags ...string) *program.Process {
	d.Helper()
	args := []string{e2e.Built.Perigee, "dev", "--docker", "--no-examples", "--api-listen", d.listen,
		"--first-port", d.firstPort}
	p, err := program.StartWith(e2e.Built.Dir, filepath.Base(d.home), d.command(append(args, flags...)...))
	require.NoError(d, err)
	d.Cleanup(func() { require.NoError(d, p.End(context.Background(), syscall.SIGINT)) })
	return p
}

func (d *developer) docker(args ...string) string {
	d.Helper()
	out, err := d.engine.Docker(args...)
	require.NoError(d, err)
	return out
}

// get follows no redirects.
func (d *developer) get(url string) (status int, body string) {
	d.Helper()
	client := http.Client{Timeout: e2e.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Get(url)
	require.NoError(d, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(d, err)
	return resp.StatusCode, string(text)
}

// deployNginx deploys the example, with Debian's nginx in place of Docker Hub's. It returns the image.
func (d *developer) deployNginx(w *e2e.World) string {
	image := program.ImageWithCommands(d, "/usr/sbin/nginx", "/bin/sh")
	image.OCI, image.User, image.Command = true, "", []string{"nginx"}
	image.Files["/var/lib/nginx/"], image.Files["/etc/group"] = "", "app:x:4321:\n"
	image.Files["/etc/nginx/nginx.conf"] = "daemon off; user app; pid /nginx.pid; events {} " +
		"http { access_log /dev/stdout; include /etc/nginx/conf.d/*.conf; }"
	ref, _ := registrytest.Start(d).Push("nginx:1.27", image)
	dir := d.TempDir()
	require.NoError(d, os.CopyFS(dir, os.DirFS(filepath.Join(e2e.Built.Examples, "nginx"))))
	require.NoError(d, program.Command(dir, nil, "sed", "-i", "s|nginx:1.27|"+ref+"|", "front.yaml"))
	w.Must("deploy", filepath.Join(dir, "front.yaml"))
	return ref
}

// checkRuns runs a job on the bridge twice, as a user whose files the developer cannot read.
func (d *developer) checkRuns(w *e2e.World, image string) {
	const job = "shop/devel/report"
	file := filepath.Join(d.TempDir(), "job.yaml")
	require.NoError(d, os.WriteFile(file, []byte(`
job: `+job+`
kind: batch
image: `+image+`
user: app
network: bridge
isolation: shared # with secrets, an overlay needs the cache, which is mounted only for root
command: read host </etc/hostname; echo "$host has ${#WORD} letters"; echo done >result
secrets: {WORD: "words#first"}
outputs: [result]
resources: {cpus: 0.1, memory: 32MiB}
`), 0o644))
	w.Must("secret", "set", "shop/words", "first=sesame")
	w.Must("deploy", file)
	first := w.Must("run", job, "--logs")
	require.Contains(d, first, "has 6 letters")
	require.Equal(d, first, w.Must("run", job, "--logs"), "the second run uses the warm container")
	require.Equal(d, "done\n", w.Must("output", "download", w.AllTasks(job)[0].ID, "result", "--to", "-"))
}

// checkBridge checks that the APIs without authentication are not served on the bridge.
func (d *developer) checkBridge(container string) {
	gateway := "http://" + strings.Replace(d.listen, "127.0.0.1", d.engine.IP(), 1)
	agent := "http://" + d.docker("exec", container, "sh", "-c", "echo $MESOS_AGENT_ENDPOINT")
	for url, want := range map[string]int{
		gateway + "/v1/jobs":             http.StatusTemporaryRedirect,
		gateway + "/v1/executor/../jobs": http.StatusTemporaryRedirect,
		agent + "/api/v1":                http.StatusNotFound,
		agent + "/files/browse":          http.StatusNotFound,
	} {
		status, _ := d.get(url)
		require.Equal(d, want, status, url)
	}
	require.Contains(d, d.docker("port", container), "-> 127.0.0.")
}

func TestDev_DockerWithoutRoot(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	const front = "shop/devel/front"
	d := newDeveloper(t)
	w := e2e.NewWorld(t, "http://"+d.listen)
	w.AwaitLine(d.startDev().Stderr, "you may not use the Docker engine")
	require.NoError(t, os.Chown(d.engine.Socket, 0, developerID))
	dev := d.startDev()
	require.Contains(t, w.AwaitLine(dev.Stdout, "API "), w.URL)

	image := d.deployNginx(w)
	instances := w.AllTasks(front)
	require.Len(t, instances, 2)
	for _, task := range instances {
		_, body := d.get(fmt.Sprintf("http://%s:%d/visit", task.Host, task.Ports["http"]))
		require.Equal(t, "hello from nginx on port 80\n", body)
	}
	w.AwaitLine(w.StartCommand("logs", "--follow", front+"/0"), "GET /visit")
	require.Equal(t, "/usr/sbin/nginx\n", w.Must("exec", front+"/0", "--", "sh", "-c", "command -v nginx"))
	containers := strings.Fields(d.docker("ps", "--quiet", "--filter=name=mesos-"))
	d.checkBridge(containers[0])
	d.checkRuns(w, image)

	// The file server's container starts again when it is needed, as after a restart of the engine.
	d.docker("kill", d.docker("ps", "--quiet", "--filter=ancestor=perigee-devcluster-empty"))
	require.Contains(t, w.Must("logs", "shop/devel/report"), "has 6 letters")

	foreign := d.docker("create", "--name=mesos-of-another-cluster", image)
	require.NoError(t, dev.End(w.Ctx, os.Kill))
	dev = d.startDev()
	w.AwaitLine(dev.Stdout, "API ")
	w.AwaitReady(front, 2)
	d.checkRuns(w, image)
	for i, task := range instances {
		require.Equal(t, "alive\n", w.Must("exec", task.ID, "--", "sh", "-c", "echo alive"))
		require.Contains(t, d.docker("ps", "--quiet"), containers[i], "the container is recovered")
	}

	require.NoError(t, dev.End(w.Ctx, os.Kill))
	dev = d.startDev("--fresh")
	w.AwaitLine(dev.Stdout, "API ")
	d.checkRuns(w, image)
	require.NoError(t, dev.End(w.Ctx, syscall.SIGINT))
	require.Zero(t, dev.Cmd.ProcessState.ExitCode(), dev.Stderr.String())
	require.Equal(t, foreign, d.docker("ps", "--all", "--quiet", "--no-trunc"))
	left, err := d.command("find", ".perigee", "-path", "*/meta/slaves/*/executors/*").CombinedOutput()
	require.NoError(t, err, "%s", left)
	require.Empty(t, string(left), "checkpoints are removed with their containers")
	out, err := d.command("rm", "-r", ".perigee").CombinedOutput()
	require.NoError(t, err, "%s", out)
}
