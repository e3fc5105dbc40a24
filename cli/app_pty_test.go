package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// pty is a pseudoterminal that a test reads and writes.
type pty struct {
	*testing.T
	master, slave *os.File
	mu            sync.Mutex
	written       bytes.Buffer
	changed       chan struct{}
}

func openPTY(t *testing.T) *pty {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("there are no pseudo terminals: %v", err)
	}
	require.NoError(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
	p := &pty{T: t, master: master, slave: slave, changed: make(chan struct{}, 1)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		b := make([]byte, 4096)
		for {
			n, err := master.Read(b)
			p.mu.Lock()
			p.written.Write(b[:n])
			p.mu.Unlock()
			select {
			case p.changed <- struct{}{}:
			default:
			}
			if err != nil { // the slave was closed
				return
			}
		}
	}()
	t.Cleanup(func() { slave.Close(); <-ended; master.Close() })
	return p
}

// await waits until the terminal has received some text.
func (p *pty) await(fragment string) {
	p.Helper()
	over := time.After(30 * time.Second)
	for !strings.Contains(p.text(), fragment) {
		select {
		case <-p.changed:
		case <-over:
			p.Fatalf("%q was not written, but %q", fragment, p.text())
		}
	}
}

func (p *pty) text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.written.String()
}

// run executes a command line on the terminal.
func (p *pty) run(r *fakeAPI, args ...string) (code chan int) {
	code = make(chan int, 1)
	go func() {
		code <- Run(r.Context(), args, Streams{
			In: p.slave, Out: p.slave, Err: p.slave, Environ: []string{"PERIGEE_API=" + r.url},
		})
	}()
	return code
}

// TestTerminal_PromptsBeforeProduction checks that a production deploy shows what it would do and only
// starts after the answer yes.
func TestTerminal_PromptsBeforeProduction(t *testing.T) {
	t.Parallel()
	const path = "/v1/jobs/web/prod/hello"
	d := endedDeploy(api.DeploySucceeded, "")
	d.Job = "web/prod/hello"
	for response, want := range map[string]int{"y\n": 0, "\n": exit.Failed} {
		p := openPTY(t)
		r := newFakeAPI(t, map[string]any{
			"POST " + path + "/plan": api.Plan{
				Job:     "web/prod/hello",
				Action:  api.PlanDeploy,
				From:    3,
				Changes: []api.SpecChange{{Field: "env.V", Old: "1", New: "2"}},
			},
			"POST " + path + "/deploys": api.WrittenDeploy{Deploy: *d, Changed: true, Created: true},
		})
		code := p.run(r, "deploy", file(t, oneJob), "--stage", "prod")
		p.await("Deploy web/prod/hello? [y/N]")
		require.Contains(t, ansiEscape().ReplaceAllString(p.text(), ""), "~  env.V  1 → 2")
		_, err := p.master.WriteString(response)
		require.NoError(t, err)
		require.Equal(t, want, <-code, p.text())
		require.Equal(t, want == 0, strings.HasPrefix(r.lastWrite(), "POST "+path+"/deploys "))
	}
}

func TestTerminal_PromptsBeforeTheClustersProduction(t *testing.T) {
	t.Parallel()
	live := []string{"live"}
	p := openPTY(t)
	r := newFakeAPI(t, map[string]any{
		"GET /v1/whoami":                    api.Caller{ProductionStages: live},
		"GET /v1/pools":                     api.Page[api.Pool]{Items: []api.Pool{{Name: "web/db", Slots: 1, Stages: &live}}},
		"POST /v1/jobs/web/live/hello/plan": api.Plan{Job: "web/live/hello", Action: api.PlanDeploy},
	})
	code := p.run(r, "deploy", file(t, serviceIn("live")+"---\npool: web/db\nslots: 2"))
	p.await("Deploy pool web/db, web/live/hello? [y/N]")
	_, err := p.master.WriteString("\n")
	require.NoError(t, err)
	require.Equal(t, exit.Failed, <-code, p.text())
}

func TestTerminal_PromptsBeforeAllInstancesStopOrRestart(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/hello", "/v1/jobs/web/prod/hello"
	newAPI := func() *fakeAPI {
		return newFakeAPI(t, map[string]any{
			"GET " + path:              api.Job{Job: job, Kind: api.KindService, Instances: 4, Production: true},
			"POST " + path + "/pause":  api.Written{Changed: true},
			"POST " + path + "/bounce": api.WrittenDeploy{Deploy: *endedDeploy(api.DeploySucceeded, ""), Changed: true},
		})
	}
	for command, question := range map[string]string{"pause": "Stop all instances", "restart": "Restart all instances"} {
		for response, want := range map[string]int{"y\n": 0, "\n": exit.Failed} {
			p, r := openPTY(t), newAPI()
			code := p.run(r, command, job)
			p.await(question)
			_, err := p.master.WriteString(response)
			require.NoError(t, err)
			require.Equal(t, want, <-code, p.text())
			require.Equal(t, want == 0, r.lastWrite() != "")
		}
	}
	require.Zero(t, <-openPTY(t).run(newAPI(), "pause", job, "--yes"))
	code, _, errs := newAPI().run("pause", job)
	require.Zero(t, code, "a script is not asked: %s", errs)
}

// TestTerminal_LiveView checks that a real terminal shows the frame during the deploy and clears it
// afterwards.
func TestTerminal_LiveView(t *testing.T) {
	t.Parallel()
	p := openPTY(t)
	recorded := loadRecording(t, "rolling")
	for _, d := range append(recorded.messages, recorded.deploy) {
		d.Job = "web/devel/hello"
	}
	number := fmt.Sprint(recorded.deploy.Number)
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys": api.WrittenDeploy{Deploy: *recorded.messages[0],
			Changed: true},
		"GET " + helloPath + "/deploys/" + number: recorded.deploy,
		"GET " + helloPath + "/deploys/" + number + "/events": pausingStream{
			recorded.messages[:4], make(chan struct{}), recorded.messages[4:],
		},
	})
	code := p.run(r, "deploy", file(t, oneJob), "--stage", "devel")
	p.await("batch 2")
	p.await("Ctrl-C stops watching")
	close(r.responses["GET "+helloPath+"/deploys/"+number+"/events"].(pausingStream).until)
	require.Zero(t, <-code)
	p.await("ready, in ")
	term := &terminal{width: 80, height: 24}
	fmt.Fprint(term, p.text())
	require.Regexp(t, `^Deploy \d+ of web/devel/hello succeeded: 6 of 6 instances ready, in \S+\.$`, term.String())
}

// pausingStream is a stream that pauses in the middle.
type pausingStream struct {
	first []*api.Deploy
	until chan struct{}
	rest  []*api.Deploy
}

func (h pausingStream) write(w http.ResponseWriter) {
	writeStream(w, h.first)
	<-h.until
	writeStream(w, h.rest)
}
