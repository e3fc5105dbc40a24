package doctor_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/cli/doctor"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	journalzk "github.com/perigee-sched/perigee/scheduler/store/journal/zk"
	leasezk "github.com/perigee-sched/perigee/scheduler/store/lease/zk"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// With a tick of one second, ZooKeeper grants no session shorter than two seconds.
var zooKeeper = zktest.Shared{Options: zktest.Options{Tick: time.Second}}

func TestMain(m *testing.M) {
	if code, ok := devcluster.RunHidden(); ok {
		os.Exit(code)
	}
	code := m.Run()
	zooKeeper.Close()
	os.Exit(code)
}

// startMesos starts a master with two agents, and returns the master's address.
func startMesos(t *testing.T, o devcluster.Options) string {
	t.Helper()
	o.Dir, o.Listen, o.Ephemeral, o.AllocationInterval = t.TempDir(), "127.0.0.1:0", true, 50*time.Millisecond
	o.Agents = make([]devcluster.AgentOptions, 2)
	cluster, err := devcluster.Open(o)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- cluster.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	return cluster.MasterAddr()
}

// installation is a healthy setup, which a test can break.
type installation struct {
	*testing.T
	dir      string
	settings map[string]string
	options  doctor.Options
}

func newInstallation(t *testing.T, master string) *installation {
	t.Helper()
	dir := t.TempDir()
	me, err := user.Current()
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "journal"), 0o700))
	executor := filepath.Join(dir, "perigee-executor")
	require.NoError(t, os.WriteFile(executor, []byte("#!/bin/sh\n"), 0o755))
	return &installation{T: t, dir: dir, options: doctor.Options{Agents: true}, settings: map[string]string{
		"MESOS_MASTER": master, "MESOS_USER": me.Username, "DEFAULTS_USER": me.Username, "EXECUTOR_ALLOW_ROOT": "true",
		"API_LISTEN": "127.0.0.1:0", "JOURNAL_URL": "file://" + dir + "/journal", "HISTORY_SIZE": "64MiB",
		"EXECUTOR_PATH": executor,
	}}
}

// report returns the doctor's findings, one per line.
func (p *installation) report() string {
	p.Helper()
	var lines strings.Builder
	notify := func(f doctor.Finding) {
		fmt.Fprintf(&lines, "%s %s: %s", f.Status, f.Check, f.Message)
		if f.Advice != "" {
			lines.WriteString(" → " + f.Advice)
		}
		lines.WriteString("\n")
	}
	c, err := p.configuration()
	if err != nil {
		for _, f := range doctor.ConfigFindings(err) {
			notify(f)
		}
		return lines.String()
	}
	p.options.Config, p.options.Report = c, notify
	doctor.Run(p.Context(), p.options)
	return lines.String()
}

// configuration loads the configuration from the settings.
func (p *installation) configuration() (*config.Server, error) {
	var environ []string
	for name, value := range p.settings {
		environ = append(environ, "PERIGEE_"+name+"="+value)
	}
	c, _, err := config.LoadServer("", environ, nil)
	return c, err
}

// setLogins gives the scheduler the same login for several registries.
func (p *installation) setLogins(password string, registries ...string) {
	p.Helper()
	type login struct{ Username, Password string }
	findings := map[string]login{}
	for _, r := range registries {
		findings[r] = login{registrytest.User, password}
	}
	text, err := json.Marshal(map[string]any{"auths": findings})
	require.NoError(p, err)
	p.settings["IMAGES_LOGINS"] = filepath.Join(p.dir, "logins.json")
	require.NoError(p, os.WriteFile(p.settings["IMAGES_LOGINS"], text, 0o600))
}

// TestRun breaks one thing at a time and checks the finding about it. All other findings must be good.
func TestRun(t *testing.T) {
	t.Parallel()
	master := startMesos(t, devcluster.Options{})
	authority := tlstest.NewAuthority(t, t.TempDir())
	healthy := func(p *installation) { p.options.Agents = true }
	for name, c := range map[string]struct {
		agents bool // whether to check agents
		hurt   func(p *installation)
		want   string // may contain regular expressions
	}{
		"nothing": {true, healthy,
			`^(ok .*\n)*ok agents: 2 of 2 agents can run tasks\nok images: 0 of 2 agents run container images; each of 127.0.0.1, 127.0.0.2 needs the flags --image_providers=docker, .*\n$`},
		"settings": {false, func(p *installation) { p.settings["MESOS_ROLE"] = "a role" },
			`^failed settings: environment PERIGEE_MESOS_ROLE: mesos.role: "a role" is not a role`},
		"the master's port": {false, func(p *installation) { p.settings["MESOS_MASTER"] = testport.Address(t) },
			`failed mesos: 127.0.0.1:\d+: connection refused → start the master, or correct mesos.master; its port is 5050 by default\n$`},
		"https to a master that speaks http": {false, func(p *installation) { p.settings["MESOS_TLS"] = "true" },
			`failed mesos: .* → set mesos.tls to false`},
		"no mesos master": {false, func(p *installation) {
			s := httptest.NewServer(http.NotFoundHandler())
			t.Cleanup(s.Close)
			p.settings["MESOS_MASTER"] = s.Listener.Addr().String()
		}, `failed mesos: .* it responded to /version with 404 Not Found, unlike a mesos master → correct mesos.master`},
		"the clock": {false, func(p *installation) { p.settings["MESOS_MASTER"] = skewedMaster(p.T, master) },
			`warning clock: this machine's clock is 1h ahead of that of 127.0.0.1:\d+: crons run early → repair the time service`},
		"another program on the port": {false, func(p *installation) {
			s := httptest.NewServer(http.NotFoundHandler())
			t.Cleanup(s.Close)
			p.settings["API_LISTEN"] = s.Listener.Addr().String()
		}, `failed api: another program uses api.listen 127.0.0.1:\d+ → stop it, or choose another port`},
		"an address of another machine": {false, func(p *installation) {
			p.settings["API_LISTEN"], p.settings["ACCESS_MODE"] = "192.0.2.1:7300", "token"
		},
			`failed api: api.listen: .* → set api.listen to an address of this machine`},
		"the port of the public URL": {true, func(p *installation) {
			p.settings["API_PUBLIC_URL"] = "http://" + testport.Address(t)
		},
			`failed public url: http://127.0.0.1:\d+, from this machine: connection refused → correct the host and port of api.public_url(?s:.*)` +
				`failed agents: 2 of 2 agents cannot download from http://127.0.0.1:\d+/healthz: .*connection refused: 127.0.0.1, 127.0.0.2 → have agents reach it: correct api.public_url`},
		"https without a certificate": {false, func(p *installation) {
			p.settings["API_LISTEN"] = testport.Address(t)
			p.settings["API_PUBLIC_URL"] = "https://" + p.settings["API_LISTEN"]
		}, `failed public url: .* → write api.public_url with http://, or set api.tls.cert`},
		"a certificate for another host": {false, func(p *installation) {
			p.enableTLS(authority, time.Now().Add(90*24*time.Hour))
			p.settings["API_PUBLIC_URL"] = strings.Replace(p.settings["API_PUBLIC_URL"], "127.0.0.1", "localhost", 1)
		}, `failed public url: https://localhost:\d+, from this machine: .*certificate.* → issue the certificate for that host`},
		"an own CA": {true, func(p *installation) {
			p.enableTLS(authority, time.Now().Add(90*24*time.Hour))
			delete(p.settings, "API_TLS_CA")
		}, `failed public url: .* unknown authority → set api.tls.ca to your CA's certificate(?s:.*)` +
			`failed agents: 2 of 2 agents cannot download from https://.*certificate.* → install your CA's certificate in the trust store of agents`},
		"a certificate that expires": {false, func(p *installation) {
			p.enableTLS(authority, time.Now().Add(48*time.Hour))
		},
			`warning certificate: .*cert.pem expires on 20.* → install a new certificate(?s:.*)ok public url: https://127.0.0.1:\d+ is reachable`},
		"a certificate that has expired": {false, func(p *installation) {
			p.enableTLS(authority, time.Now().Add(-time.Hour))
		},
			`failed certificate: .*cert.pem expired on 20`},
		"the key of another certificate": {false, func(p *installation) {
			p.enableTLS(authority, time.Now().Add(time.Hour))
			authority.Issue(filepath.Join(p.dir, "other.pem"), filepath.Join(p.dir, "key.pem"))
		}, `failed certificate: .* private key does not match public key`},
		"logins that are none": {false, func(p *installation) {
			p.settings["IMAGES_LOGINS"] = p.settings["EXECUTOR_PATH"]
		},
			`failed registries: .*/perigee-executor is not like Docker's config.json.* → correct images.logins`},
		"logins that everyone can read": {false, func(p *installation) {
			p.setLogins(registrytest.Password)
			require.NoError(t, os.Chmod(p.settings["IMAGES_LOGINS"], 0o644))
		}, `warning registries: everyone on this machine can read the passwords in .* → chmod o-r /`},
		"logins that are outdated": {false, func(p *installation) {
			p.setLogins("outdated", registrytest.Start(p.T, registrytest.WithLogin).Address,
				registrytest.Start(p.T, registrytest.WithTokens).Address)
		}, `(warning registries: 127.0.0.1:\d+ rejects the login of user → correct it with .skopeo login --authfile \S+ 127.0.0.1:\d+., or remove it\n){2}ok mesos`},
		"logins that are accepted": {false, func(p *installation) {
			p.setLogins(registrytest.Password, registrytest.Start(p.T, registrytest.WithLogin).Address,
				registrytest.Start(p.T, registrytest.WithTokens).Address)
		}, `(ok registries: 127.0.0.1:\d+ accepts its login\n){2}ok mesos`},
		"a registry that is down": {false, func(p *installation) {
			p.setLogins(registrytest.Password, testport.Closed(p.T))
		},
			`warning registries: 127.0.0.1:\d+ cannot be queried: .*connection refused`},
		"a journal that is a file": {false, func(p *installation) {
			p.settings["JOURNAL_URL"] = "file://" + p.settings["EXECUTOR_PATH"]
		},
			`failed journal: .*/perigee-executor is not a directory → correct journal.url`},
		"a journal that is in use": {false, func(p *installation) {
			j, err := file.Open(filepath.Join(p.dir, "journal"), file.Options{})
			require.NoError(t, err)
			t.Cleanup(func() { _ = j.Close() })
		}, `failed journal: .* is in use by process \d+.* → if that is a scheduler with another api.listen, stop it`},
		"a damaged journal": {false, func(p *installation) {
			j, err := file.Open(filepath.Join(p.dir, "journal"), file.Options{})
			require.NoError(t, err)
			require.NoError(t, j.Close())
			require.NoError(t, os.WriteFile(filepath.Join(p.dir, "journal", "manifest"), []byte("nonsense"), 0o600))
		}, `failed journal: .*manifest.* → restore a backup`},
		"a small disk": {false, func(p *installation) { p.settings["HISTORY_SIZE"] = "1000000GiB" },
			`warning history: the history may take 1000000GiB \(history.size\), and the disk of .* has room for \d+.* → lower history.size`},
		"executors' user": {true, func(p *installation) {
			testenv.RequireMounts(p) // only agents that run as root start anything as another user
			p.settings["MESOS_USER"] = "nobody-knows"
		},
			`failed agents: 2 of 2 agents cannot run anything as user nobody-knows \(mesos.user\): .* → set mesos.user to root`},
		"tasks' user": {true, func(p *installation) { p.settings["DEFAULTS_USER"] = "nobody-knows" },
			`failed agents: 2 of 2 agents cannot find user nobody-knows: 127.0.0.1, 127.0.0.2 → create nobody-knows there, or set defaults.user`},
		"an executor for other machines": {true, func(p *installation) { p.useForeignExecutor() },
			`failed agents: 2 of 2 agents cannot run an executor for s390x: 127.0.0.1, 127.0.0.2 → set executor.path`},
		"another server of the executor": {true, func(p *installation) {
			s := httptest.NewServer(http.NotFoundHandler())
			t.Cleanup(s.Close)
			p.settings["EXECUTOR_URL"] = s.URL + "/perigee-executor"
		}, `failed agents: 2 of 2 agents cannot download from http://127.0.0.1:\d+/perigee-executor: received HTTP return code 404: .* → have agents reach it: correct executor.url`},
		"a load balancer without a scheduler": {true, func(p *installation) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}))
			t.Cleanup(s.Close)
			p.settings["EXECUTOR_URL"] = s.URL + api.ExecutorPath
		}, `(?s)without a scheduler → start a scheduler.*warning agents: 2 of 2 agents were not checked`},
		"a firewall": {true, func(p *installation) {
			mute, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			t.Cleanup(func() { _ = mute.Close() })
			p.settings["EXECUTOR_URL"], p.options.Timeout = "http://"+mute.Addr().String()+"/perigee-executor",
				300*time.Millisecond
		}, `failed agents: 2 of 2 agents did not download http://.* within 300ms: .* → let agents reach it through the firewall, or correct executor.url`},
		"another executor there": {true, func(p *installation) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, _ = w.Write([]byte("of last year"))
			}))
			t.Cleanup(s.Close)
			p.settings["EXECUTOR_URL"] = s.URL + "/perigee-executor"
		}, `failed agents: 2 of 2 agents cannot use executor.url: it has another executor than executor.path: .* → put this version's perigee-executor there`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newInstallation(t, master)
			p.options.Agents = c.agents
			c.hurt(p)
			require.Regexp(t, c.want, p.report())
		})
	}
}

// skewedMaster returns the address of a master whose clock is an hour behind.
func skewedMaster(t *testing.T, master string) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: master})
	proxy.FlushInterval = -1 // do not buffer events
	proxy.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
		return nil
	}
	s := httptest.NewServer(proxy)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// enableTLS gives the API a certificate that the scheduler trusts.
func (p *installation) enableTLS(a *tlstest.Authority, expires time.Time) {
	p.Helper()
	cert, key := filepath.Join(p.dir, "cert.pem"), filepath.Join(p.dir, "key.pem")
	a.IssueUntil(cert, key, expires)
	p.settings["API_TLS_CERT"], p.settings["API_TLS_KEY"], p.settings["API_TLS_CA"] = cert, key, a.File
	p.settings["API_LISTEN"] = testport.Address(p.T)
	p.settings["API_PUBLIC_URL"] = "https://" + p.settings["API_LISTEN"]
}

// useForeignExecutor replaces the executor with one for IBM Z. The ELF header is enough for the check.
func (p *installation) useForeignExecutor() {
	p.Helper()
	header := make([]byte, 64)
	copy(header, "\x7fELF\x02\x02\x01") // 64-bit, big-endian
	binary.BigEndian.PutUint16(header[16:], 2)
	binary.BigEndian.PutUint16(header[18:], 22)
	binary.BigEndian.PutUint32(header[20:], 1)
	binary.BigEndian.PutUint16(header[52:], 64)
	require.NoError(p, os.WriteFile(p.settings["EXECUTOR_PATH"], header, 0o755))
}

// TestRun_MesosWithCredentialsAndTLS checks a cluster that requires authentication.
func TestRun_MesosWithCredentialsAndTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	authority := tlstest.NewAuthority(t, dir)
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	authority.Issue(cert, key)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	master := startMesos(t, devcluster.Options{
		Credentials: map[string]string{"perigee": "secret"}, TLS: &tls.Config{Certificates: []tls.Certificate{pair}},
	})
	for _, c := range []struct{ setting, value, want string }{
		{"MESOS_FRAMEWORK_NAME", "perigee",
			`ok framework: Mesos accepts role perigee for principal perigee\nok roles: .*\nok agents: 2 of 2 agents can run tasks\nok images: 0 of 2 agents run container images; each of 127.0.0.1, 127.0.0.2 needs the flags --image_providers=docker, .*\n$`},
		{"MESOS_SECRET", "wrong",
			`failed framework: the master does not know mesos.principal "perigee" with this mesos.secret → correct them`},
		{"MESOS_CA", "", `failed mesos: .* → set mesos.ca`},
		{"MESOS_MASTER", strings.Replace(master, "127.0.0.1", "localhost", 1),
			`failed mesos: .*the certificate is for 127.0.0.1, 127.0.0.2, and not for localhost → write mesos.master with a name`},
	} {
		t.Run(c.setting, func(t *testing.T) {
			t.Parallel()
			p := newInstallation(t, master)
			maps.Copy(p.settings, map[string]string{
				"MESOS_TLS":       "true",
				"MESOS_CA":        authority.File,
				"MESOS_PRINCIPAL": "perigee",
				"MESOS_SECRET":    "secret",
				c.setting:         c.value,
			})
			require.Regexp(t, c.want, p.report())
		})
	}
	t.Run("none", func(t *testing.T) {
		t.Parallel()
		require.Regexp(t, `failed mesos: .* → if the masters use TLS, set mesos.tls to true`,
			newInstallation(t, master).report())
	})
}

// TestRun_JournalInZooKeeper checks the path, its owner, and session timeouts.
func TestRun_JournalInZooKeeper(t *testing.T) {
	t.Parallel()
	server := zooKeeper.Server(t).Address
	master := startMesos(t, devcluster.Options{ZooKeeper: "zk://" + server + "/mesos"})
	deaf, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = deaf.Close() })
	client, err := zookeeper.Connect(t.Context(),
		zookeeper.Options{Servers: []string{server}, Chroot: "/perigee/prod/one", Credentials: "perigee:secret"})
	require.NoError(t, err)
	t.Cleanup(client.Close)
	j, err := journalzk.Open(t.Context(), client, journalzk.Options{Cluster: "perigee", Create: true})
	require.NoError(t, err)
	require.NoError(t, j.Close())
	alone := testport.Address(t)
	l, err := leasezk.New(client, leasezk.Options{Address: "http://" + alone})
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	require.Eventually(t, func() bool {
		members, err := leasezk.LiveMembers(t.Context(), client)
		return err == nil && len(members) == 1
	}, 10*time.Second, 10*time.Millisecond)
	for name, c := range map[string]struct{ url, want string }{
		"a journal": {"zk://" + server + "/perigee/prod/one",
			`ok journal: /perigee/prod/one holds the journal of cluster perigee`},
		"schedulers": {"zk://" + server + "/perigee/prod/one", `warning schedulers: the scheduler http://` + alone +
			`, from this machine: connection refused → correct the host and port of api.public_url there`},
		"sessions": {"zk://" + server + "/perigee/prod/one",
			`warning journal: ZooKeeper grants sessions of 2s where journal.session_timeout asks for 1s`},
		"credentials": {"zk://" + server + "/perigee/prod/one",
			`failed journal: .*not permitted.* → correct journal.credentials`},
		"cluster": {"zk://" + server + "/perigee/prod/one",
			`failed journal: .*/perigee/prod/one holds the journal of cluster "perigee", but this scheduler belongs to cluster "other"`},
		"a typing slip": {"zk://" + server + "/perigee/prod/on",
			`failed journal: /perigee/prod/on is empty; there is a journal nearby, in /perigee/prod/one → correct the path in journal.url`},
		"a new path": {"zk://" + server + "/new",
			`warning journal: /new is empty; there is no journal nearby either → for a new cluster, use .perigee state create.`},
		"no zookeeper": {"zk://" + testport.Address(t) + "/perigee",
			`failed journal: ZooKeeper 127.0.0.1:\d+: connection refused → start ZooKeeper there, or correct journal.url`},
		"a mute one": {"zk://" + deaf.Addr().String() + "/perigee",
			`failed journal: ZooKeeper 127.0.0.1:\d+: accepts connections but does not respond`},
		"one of two": {"zk://" + server + "," + testport.Address(t) + "/new",
			`warning journal: ZooKeeper 127.0.0.1:\d+: connection refused; the others serve`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newInstallation(t, master)
			p.options.Agents = false
			p.settings["JOURNAL_URL"], p.settings["HISTORY_URL"] = c.url, "none"
			p.settings["JOURNAL_CREDENTIALS"] = "perigee:secret"
			switch name {
			case "sessions":
				p.settings["JOURNAL_SESSION_TIMEOUT"] = "1s"
			case "credentials":
				p.settings["JOURNAL_CREDENTIALS"] = "perigee:wrong"
			case "cluster":
				p.settings["CLUSTER"] = "other"
			}
			require.Regexp(t, c.want, p.report())
		})
	}
	for path, wantText := range map[string]string{
		"/mesos":   `ok mesos: ` + master + ` leads, version [0-9.]+\n`,
		"/meso":    `failed mesos: zookeeper has no /meso: is the path right, and did a master ever start\? → correct mesos.master`,
		"/perigee": `failed mesos: no Mesos master stands for election at the path of mesos.master → start mesos-master with --zk`,
	} {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			p := newInstallation(t, "zk://"+server+path)
			p.options.Agents = false
			require.Regexp(t, wantText, p.report())
		})
	}
}

// TestRun_BesideAScheduler checks that the doctor detects a running scheduler and does not disturb it.
func TestRun_BesideAScheduler(t *testing.T) {
	t.Parallel()
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	p.settings["API_LISTEN"] = testport.Address(t)
	c, err := p.configuration()
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var log bytes.Buffer // read when Run has ended
	ended := make(chan error, 1)
	go func() {
		ended <- daemon.Run(ctx, daemon.Options{Config: c, Log: slog.New(slog.NewTextHandler(&log, nil))})
	}()
	defer cancel()
	require.Eventually(t, func() bool {
		resp, err := http.Get("http://" + p.settings["API_LISTEN"] + "/readyz")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}, 20*time.Second, 20*time.Millisecond)

	require.Regexp(t,
		`^(ok .*\n)*ok api: a scheduler runs at .*\n(ok .*\n)*ok journal: .* is in use by the scheduler\n(ok .*\n)*ok agents: 2 of 2 agents can run tasks\nok images: 0 of 2 .*\n$`, p.report())
	cancel()
	require.NoError(t, <-ended)
	require.Contains(t, log.String(), "subscribed to mesos")
	require.NotContains(t, log.String(), "disconnected")
}

// TestCommand checks the output for operators and for scripts.
func TestCommand(t *testing.T) {
	t.Parallel()
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	run := func(args ...string) (string, int) {
		var environ []string
		for name, value := range p.settings {
			environ = append(environ, "PERIGEE_"+name+"="+value)
		}
		var out bytes.Buffer
		code := cli.Run(t.Context(), append([]string{"doctor"}, args...),
			cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out, Environ: environ})
		return out.String(), code
	}
	message, code := run()
	require.Zero(t, code, message)
	require.Regexp(t,
		`^ok       settings     valid\n(.*\n)*ok       agents       2 of 2 agents can run tasks\nok       images       0 of 2 (.*\n)+\n0 failures, 0 warnings\.\n$`, message)
	resp, err := http.Post("http://"+p.settings["MESOS_MASTER"]+"/api/v1", "application/json",
		strings.NewReader(`{"type":"GET_FRAMEWORKS"}`))
	require.NoError(t, err)
	defer resp.Body.Close()
	var mesos struct {
		Frameworks struct {
			Now  []any `json:"frameworks"`
			Past []any `json:"completed_frameworks"`
		} `json:"get_frameworks"`
	}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&mesos))
	require.Empty(t, mesos.Frameworks.Now, "the doctor's framework is gone")
	require.Len(t, mesos.Frameworks.Past, 1)

	message, code = run("--mesos-master", testport.Address(t))
	require.Equal(t, 1, code)
	require.Regexp(t,
		`failed   mesos        127.0.0.1:\d+: connection refused\n {22}→ start the master, or .*\n\n1 failure, 0 warnings\.\n$`, message)

	message, code = run("--mesos-role", "a role", "-o", "json")
	require.Equal(t, 1, code)
	require.JSONEq(t,
		`[{"check": "settings", "status": "failed", "message": "flag --mesos-role: mesos.role: \"a role\" is not a role: letters, digits, _, . and -, in parts separated by /"}]`, message)
}
