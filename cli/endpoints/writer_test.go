package endpoints

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// testService returns a service with ports http and admin, and an instance for each number. Instances only
// have the port http, from 31000.
func testService(job string, instances ...int) *discovery.Service {
	s := &discovery.Service{Job: job, Ports: []string{"http", "admin"}, Metrics: &api.Metrics{Port: "http"}}
	for _, n := range instances {
		s.Instances = append(s.Instances,
			discovery.Instance{Instance: n, Task: fmt.Sprintf("ab12-00000%d", n), Deploy: 1, Host: "127.0.0.1",
				Ports: map[string]uint32{"http": uint32(31000 + n)}, ReadyAt: time.Unix(1, 0)})
	}
	return s
}

func services(job string, instances ...int) []render.Service {
	return []render.Service{render.NewService(testService(job, instances...), "", 7)}
}

func builtin(t *testing.T, name string) *render.Template {
	t.Helper()
	tmpl, err := render.ReadTemplate(name, "")
	require.NoError(t, err)
	return tmpl
}

func TestTemplates(t *testing.T) {
	t.Parallel()
	s := services("web/prod/shop", 0, 1)
	text, _, err := builtin(t, "haproxy-servers").Render(s)
	require.NoError(t, err)
	require.Equal(t, `# Kept current by perigee endpoints: what is changed here is lost.

backend web_prod_shop_admin

backend web_prod_shop_http
    server i0-ab12-000000 127.0.0.1:31000 check init-addr last,libc,none
    server i1-ab12-000001 127.0.0.1:31001 check init-addr last,libc,none
`, string(text), "also a port that nobody serves has its backend: others name it")
	text, _, err = builtin(t, "haproxy-map").Render(s)
	require.NoError(t, err)
	require.Equal(t, `# Kept current by perigee endpoints: what is changed here is lost.
web/prod/shop/admin 0
web/prod/shop/http 2
web/prod/shop/http/0 127.0.0.1 31000
web/prod/shop/http/1 127.0.0.1 31001
`, string(text))

	own := filepath.Join(t.TempDir(), "own")
	require.NoError(t,
		os.WriteFile(own,
			[]byte(
				`{{range .Services}}{{upper .Name}} {{len .Endpoints}} {{range .Endpoints}}{{json .Ports}}{{end}}{{end}}`), 0o600))
	text, _, err = builtin(t, own).Render(s)
	require.NoError(t, err)
	require.Equal(t, `SHOP 2 {"http":31000}{"http":31001}`, string(text))

	docs, err := os.ReadFile("../../docs/reference/endpoint-templates.md")
	require.NoError(t, err)
	example := regexp.MustCompile("(?s)```\n({{range .*?)```").FindSubmatch(docs)
	require.NotNil(t, example)
	require.NoError(t, os.WriteFile(own, example[1], 0o600))
	front := testService("web/prod/front", 0)
	front.Labels = map[string]string{"tier": "front"}
	text, _, err = builtin(t, own).Render(append(s, render.NewService(front, "", 7)))
	require.NoError(t, err)
	require.Equal(t, "\nweb-prod-front-admin:\nweb-prod-front-http: 127.0.0.1:31000\n", string(text),
		"the other has no such label")

	for _, bad := range []string{
		"{{range .Services}}", "{{nothing}}", "{{.Service}}",
		"{{range .Services}}{{range .Ports}}{{.Sevrers}}{{end}}{{end}}",
	} {
		require.NoError(t, os.WriteFile(own, []byte(bad), 0o600))
		_, err := render.ReadTemplate(own, "")
		require.ErrorContains(t, err, "the template is not valid")
	}
	require.NoError(t, os.WriteFile(own, []byte("{{index .Services 1}}"), 0o600)) // there may be as many
	_, _, err = builtin(t, own).Render(s)
	require.ErrorContains(t, err, "render the template")
	_, err = render.ReadTemplate("haproxy", "")
	require.ErrorContains(t, err,
		"built-in template, which are envoy, haproxy-map, haproxy-servers, nginx, prometheus, traefik")
}

func TestOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	k := &Writer{
		Template: builtin(t, "haproxy-map"),
		File:     filepath.Join(dir, "map"),
		Command:  "echo ran >> " + filepath.Join(dir, "log"),
	}
	require.NoError(t, os.WriteFile(k.File, nil, 0o640))
	for range 2 {
		require.NoError(t, k.Once(services("web/prod/shop", 0)))
	}
	require.NoError(t, k.Once(services("web/prod/shop", 0, 1)))
	log, err := os.ReadFile(filepath.Join(dir, "log"))
	require.NoError(t, err)
	require.Equal(t, "ran\nran\n", string(log), "only when the file changed")
	info, err := os.Stat(k.File)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o640), info.Mode(), "its permissions stay")
	k.Command = "exit 3"
	require.ErrorContains(t, k.Once(services("web/prod/shop")), "exit status 3")
	k.File = filepath.Join(dir, "none", "map")
	require.Error(t, k.Once(services("web/prod/shop")))
}

// writerFixture is a running Writer.
type writerFixture struct {
	*testing.T
	keeper   *Writer
	updates  chan []render.Service
	mu       sync.Mutex
	messages []string
	changed  chan struct{}
}

func startWriter(t *testing.T, command string) *writerFixture {
	t.Helper()
	k := &writerFixture{T: t, updates: make(chan []render.Service), changed: make(chan struct{}, 100)}
	k.keeper = &Writer{Template: builtin(t, "haproxy-map"), File: filepath.Join(t.TempDir(), "map"), Command: command,
		Report: func(text string) {
			k.mu.Lock()
			k.messages = append(k.messages, text)
			k.mu.Unlock()
			k.changed <- struct{}{}
		}}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		k.keeper.Run(ctx, k.updates)
	}()
	t.Cleanup(func() { cancel(); <-ended })
	return k
}

func (k *writerFixture) awaitMessages(n int) []string {
	k.Helper()
	for {
		k.mu.Lock()
		messages := append([]string(nil), k.messages...)
		k.mu.Unlock()
		if len(messages) >= n {
			return messages
		}
		select {
		case <-k.changed:
		case <-time.After(30 * time.Second):
			k.Fatalf("told only %q", messages)
		}
	}
}

// TestWriter_OneCommandForManyChanges checks that changes during a run of the command lead to a single
// further run.
func TestWriter_OneCommandForManyChanges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	gate, log := filepath.Join(dir, "gate"), filepath.Join(dir, "log")
	require.NoError(t, os.Mkdir(gate, 0o700))
	// The command blocks while the gate exists.
	k := startWriter(t,
		fmt.Sprintf("echo begins >> %s; while test -d %s; do sleep 0.01; done; echo ends >> %[1]s", log, gate))
	for n := range 5 {
		k.updates <- services("web/prod/shop", n)
	}
	k.updates <- services("web/prod/shop", 4) // no change
	require.Len(t, k.awaitMessages(5), 5)
	require.NoError(t, os.Remove(gate))
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(log)
		return string(text) == strings.Repeat("begins\nends\n", 2)
	}, 30*time.Second, 5*time.Millisecond, "once for the first change, and once for the four after it")
	text, err := os.ReadFile(k.keeper.File)
	require.NoError(t, err)
	require.Contains(t, string(text), "31004")
}

// TestWriter_Retries checks that a failed command is retried.
func TestWriter_Retries(t *testing.T) {
	t.Parallel()
	mark := filepath.Join(t.TempDir(), "mark")
	k := startWriter(t, fmt.Sprintf("mkdir %s.1 || mkdir %s; exit $?", mark, mark+"/none"))
	k.updates <- services("web/prod/shop", 1)
	// The first run succeeds. After a change, the command fails until its directory exists.
	require.Eventually(t, func() bool { _, err := os.Stat(mark + ".1"); return err == nil }, 30*time.Second,
		5*time.Millisecond)
	k.updates <- services("web/prod/shop", 2)
	messages := k.awaitMessages(3)
	require.Contains(t, messages[2], "exit status 1; retrying in 1s")
	require.NoError(t, os.Mkdir(mark, 0o700))
	require.Eventually(t, func() bool { _, err := os.Stat(mark + "/none"); return err == nil }, 30*time.Second,
		5*time.Millisecond)
}

// TestWriter_KillsProcessGroup: a command that takes too long leaves no process behind.
func TestWriter_KillsProcessGroup(t *testing.T) {
	t.Parallel()
	out, in, err := os.Pipe()
	require.NoError(t, err)
	defer out.Close()
	require.NoError(t, out.SetReadDeadline(time.Now().Add(30*time.Second)))
	k := &Writer{Command: "sleep 100 & echo started; wait", Output: in}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- k.runCommand(ctx) }()
	_, err = io.ReadFull(out, make([]byte, len("started")))
	require.NoError(t, err)
	cancel()
	require.ErrorContains(t, <-ended, "it took longer than 1m0s")
	require.NoError(t, in.Close())
	_, err = io.ReadAll(out)
	require.NoError(t, err, "the child has the other end of the pipe")
}

// TestWriter_OmitsUnresolvedHosts checks that a host name that does not resolve does not affect
// other instances, and that its instances are added once it does.
func TestWriter_OmitsUnresolvedHosts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tmpl := builtin(t, "haproxy-map")
		var resolves atomic.Bool
		tmpl.Resolve = func(host string) (string, error) {
			if host == "new.example" && !resolves.Load() {
				return "", errors.New("lookup new.example: no such host")
			}
			return "10.0.0.1", nil
		}
		dir := t.TempDir()
		messages := make(chan string, 10)
		k := &Writer{
			Template: tmpl,
			File:     filepath.Join(dir, "map"),
			Command:  "echo ran >> " + filepath.Join(dir, "log"),
			Report:   func(text string) { messages <- text },
		}
		serving := testService("web/prod/shop", 0, 1)
		serving.Instances[0].Host = "new.example"
		updates, ended := make(chan []render.Service), make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		go func() { k.Run(ctx, updates); close(ended) }()
		updates <- []render.Service{render.NewService(serving, "", 7)}
		require.Contains(t, <-messages, "wrote")
		require.Contains(t, <-messages,
			"left out the instances on new.example: lookup new.example: no such host; retrying in 1s")
		text, err := os.ReadFile(k.File)
		require.NoError(t, err)
		require.Contains(t, string(text), "\nweb/prod/shop/http 1\nweb/prod/shop/http/0 10.0.0.1 31001\n")
		resolves.Store(true)
		for text := range messages {
			if strings.Contains(text, "wrote") {
				break
			}
			require.Contains(t, text, "left out", "it tries again when the command has ended")
		}
		cancel()
		<-ended
		text, err = os.ReadFile(k.File)
		require.NoError(t, err)
		require.Contains(t, string(text),
			"\nweb/prod/shop/http 2\nweb/prod/shop/http/0 10.0.0.1 31000\nweb/prod/shop/http/1 10.0.0.1 31001\n")
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		require.NoError(t, err)
		require.Equal(t, "ran\nran\n", string(log))
	})
}

// TestWriter_TemplateFails checks that the file is kept while the template fails, and written afterwards.
func TestWriter_TemplateFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var fail atomic.Bool
		fail.Store(true)
		tmpl := builtin(t, "haproxy-map")
		tmpl.Resolve = func(host string) (string, error) {
			if fail.Load() {
				return "", errors.New("no such host")
			}
			return host, nil
		}
		messages := make(chan string, 10)
		k := &Writer{
			Template: tmpl, File: filepath.Join(t.TempDir(), "map"), Report: func(text string) { messages <- text },
		}
		ctx, cancel := context.WithCancel(t.Context())
		updates, ended := make(chan []render.Service), make(chan struct{})
		go func() { k.Run(ctx, updates); close(ended) }()
		updates <- services("web/prod/shop", 0)
		synctest.Wait()
		require.NoFileExists(t, k.File)
		require.Contains(t, <-messages, "no such host")
		time.Sleep(minRetryDelay)
		synctest.Wait()
		require.Contains(t, <-messages, "retrying in 2s")
		fail.Store(false)
		time.Sleep(2 * minRetryDelay)
		synctest.Wait()
		text, err := os.ReadFile(k.File)
		require.NoError(t, err)
		require.True(t, strings.HasSuffix(string(text), "web/prod/shop/http/0 127.0.0.1 31000\n"))
		cancel()
		<-ended
	})
}
