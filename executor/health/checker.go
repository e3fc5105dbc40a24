package health

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// Checker runs the health checks of a task.
type Checker struct {
	health     api.Health
	evaluator  *Evaluator
	timeout    time.Duration
	check      func(context.Context) Result
	ports      map[string]uint32
	host       string
	dial       func(ctx context.Context, address string) (net.Conn, error)
	children   *process.Children
	command    process.Command
	afterCheck func()
	isSkipped  func() bool
	response   *bufio.Reader       // reused by HTTP checks, which never overlap
	stuck      *process.StuckError // of the last command; nil if that has exited
}

// Options configure a Checker.
type Options struct {
	Health      api.Health
	IsReadiness bool              // see NewReadinessEvaluator
	Successes   int               // consecutive successes that make the task healthy
	Ports       map[string]uint32 // by name
	Host        string            // IP address to connect to; 127.0.0.1 by default
	// Dial connects to the task; by default it is this package's Dial.
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Children *process.Children
	// Command is the process of a command check.
	Command process.Command
	// AfterCheck, if not nil, is called between checks.
	AfterCheck func()
	// IsSkipped, if not nil, sets Result.Skipped.
	IsSkipped func() bool
}

// NewChecker returns a Checker, or an error if the job's health check is invalid.
func NewChecker(o Options) (*Checker, error) {
	c := &Checker{
		health:     o.Health,
		evaluator:  NewEvaluator(o.Health, o.Successes),
		timeout:    orDefault(o.Health.Timeout.Std(), 5*time.Second),
		ports:      o.Ports,
		host:       cmp.Or(o.Host, "127.0.0.1"),
		dial:       o.Dial,
		children:   o.Children,
		command:    o.Command,
		afterCheck: o.AfterCheck,
		isSkipped:  o.IsSkipped,
	}
	if c.dial == nil {
		c.dial = Dial
	}
	if o.IsReadiness {
		c.evaluator = NewReadinessEvaluator(o.Health, o.Successes)
	}
	switch h := o.Health; {
	case h.HTTP != nil:
		return c, c.useHTTP(*h.HTTP)
	case h.TCP != nil:
		return c, c.useTCP(*h.TCP)
	case h.GRPC != nil:
		return c, c.useGRPC(*h.GRPC)
	case h.Command != nil:
		c.check = c.runCommand
		return c, nil
	}
	return nil, errors.New("health: needs http, tcp, grpc or command")
}

// RunBeside puts command checks into the PID namespace of p.
func (c *Checker) RunBeside(p *process.Process) { c.command.Beside = p }

// Run runs checks until ctx is done or the task has failed. It returns the reason for the failure, or "". It passes
// reportable verdicts to report, including the final one.
func (c *Checker) Run(ctx context.Context, report func(Verdict)) (reason string) {
	start := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ""
		case <-timer.C:
		}
		result := c.checkOnce(ctx)
		if ctx.Err() != nil {
			return "" // the result is meaningless
		}
		elapsed := time.Since(start)
		v := c.evaluator.Observe(elapsed, result)
		if v.ReportHealth || v.ReportCheck {
			report(v)
		}
		if v.FailReason != "" {
			return v.FailReason
		}
		timer.Reset(c.evaluator.NextDelay(elapsed))
		if c.afterCheck != nil {
			c.afterCheck()
		}
	}
}

func (c *Checker) checkOnce(ctx context.Context) Result {
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout,
		fmt.Errorf("no response within %s", api.Duration(c.timeout)))
	defer cancel()
	r := c.check(ctx)
	r.Skipped = c.isSkipped != nil && c.isSkipped()
	if r.Err != nil {
		r.Err = errors.New(excerpt(r.Err.Error(), maxErrorLen))
	}
	return r
}

func (c *Checker) address(port string) (string, error) {
	n := cmp.Or(c.ports[port], uint32(c.health.PortNumber()))
	if n == 0 {
		return "", fmt.Errorf("health: port %q is not among the job's ports", port)
	}
	return net.JoinHostPort(c.host, strconv.FormatUint(uint64(n), 10)), nil
}

func (c *Checker) useHTTP(h api.HTTPCheck) error {
	address, err := c.address(h.Port)
	if err != nil {
		return err
	}
	path, query, _ := strings.Cut(h.Path, "?")
	target := url.URL{Scheme: h.Scheme, Host: address, Path: path, RawQuery: query}
	if unescaped, err := url.PathUnescape(path); err == nil {
		target.Path, target.RawPath = unescaped, path
	}
	if target.Path == "" {
		target.Path = "/healthz"
	}
	if target.Scheme == "" {
		target.Scheme = "http"
	}
	req, err := http.NewRequest(http.MethodGet, api.EscapeQuery(target.String()), nil)
	if err != nil {
		return fmt.Errorf("health: %w", err)
	}
	req.Header.Set("User-Agent", "perigee-executor")
	for name, value := range h.Headers {
		req.Header.Set(name, value)
	}
	req.Host = req.Header.Get("Host") // net/http ignores the header itself
	req.Close = true                  // use a new connection for each check
	c.response = bufio.NewReaderSize(nil, 1<<10)
	var encoded bytes.Buffer
	if err := req.Write(&encoded); err != nil {
		return fmt.Errorf("health: %w", err)
	}
	c.check = func(ctx context.Context) Result { return c.checkHTTP(ctx, req, encoded.Bytes(), h.FailAtOnce) }
	return nil
}

// checkHTTP sends a request over a new connection. It avoids http.Client, whose connection management would be
// most of a check's cost.
func (c *Checker) checkHTTP(ctx context.Context, req *http.Request, encoded []byte, fatalStatuses []int) Result {
	failed := func(err error) Result {
		return Result{Err: fmt.Errorf("GET %s: %w", req.URL, rootCause(ctx, err))}
	}
	conn, err := c.connect(ctx, req)
	if err != nil {
		return failed(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := conn.Write(encoded); err != nil {
		return failed(err)
	}
	c.response.Reset(io.LimitReader(conn, maxResponse))
	defer c.response.Reset(nil)
	resp, err := readFinalResponse(c.response, req)
	if err != nil {
		return failed(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 200 && resp.StatusCode < 400 {
		return Result{}
	}
	r := failed(errors.New(strings.TrimSpace(resp.Status + formatResponse(resp))))
	r.Fatal = slices.Contains(fatalStatuses, resp.StatusCode)
	return r
}

// readFinalResponse skips interim responses, such as 103 Early Hints.
func readFinalResponse(r *bufio.Reader, req *http.Request) (*http.Response, error) {
	for {
		resp, err := http.ReadResponse(r, req)
		if err != nil || resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, err
		}
	}
}

// maxResponse bounds the size of a response, including headers.
const maxResponse = 64 << 10

func (c *Checker) connect(ctx context.Context, req *http.Request) (net.Conn, error) {
	conn, err := c.dial(ctx, req.URL.Host)
	if err != nil || req.URL.Scheme != "https" {
		return conn, err
	}
	return startTLS(ctx, conn, cmp.Or((&url.URL{Host: req.Host}).Hostname(), "localhost"))
}

// startTLS closes conn if the handshake fails. It verifies no certificate: a check connects to its own host, so nobody
// can intercept it, and certificates do not include 127.0.0.1.
func startTLS(ctx context.Context, conn net.Conn, name string, protocols ...string) (net.Conn, error) {
	secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, ServerName: name, NextProtos: protocols})
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

func (c *Checker) useTCP(t api.TCPCheck) error {
	address, err := c.address(t.Port)
	if err != nil {
		return err
	}
	c.check = func(ctx context.Context) Result {
		conn, err := c.dial(ctx, address)
		if err != nil {
			return Result{Err: fmt.Errorf("connect to %s: %w", address, rootCause(ctx, err))}
		}
		conn.Close()
		return Result{}
	}
	return nil
}

func (c *Checker) runCommand(ctx context.Context) Result {
	exit, out, err := c.commandOutput(ctx)
	if err == nil && exit.OK() {
		return Result{}
	}
	if err == nil {
		err = errors.New(exit.String())
	}
	err = fmt.Errorf("%w%s", err, formatOutput(string(out)))
	words := strings.Join(c.health.Command.Args, " ")
	line := cmp.Or(c.health.Command.Command, strings.ReplaceAll(words, "$$", "$")) // as the program got them
	return Result{Err: fmt.Errorf("command %q: %w", line, err)}
}

// commandOutput runs the command once the previous one has exited, so that stuck processes do not pile up.
func (c *Checker) commandOutput(ctx context.Context) (process.Exit, []byte, error) {
	if c.stuck != nil {
		select {
		case <-c.stuck.Process.Done():
		case <-ctx.Done():
			return process.Exit{}, nil, c.stuck
		}
	}
	exit, out, err := c.children.Output(ctx, c.command, maxOutputLen)
	c.stuck, _ = errors.AsType[*process.StuckError](err)
	return exit, out, err
}

// rootCause returns the cause of ctx if it is done, and otherwise unwraps a network error.
func rootCause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if system, ok := errors.AsType[*os.SyscallError](err); ok {
		return system.Err
	}
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}
