package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/term"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/signin"
)

// Reads of standard input cannot be cancelled, and a browser outlives the command. So nothing waits for the goroutines
// in this file: they end with the process.

const (
	signInTimeout = 10 * time.Minute
	maxTokenBytes = 16 << 10 // as in the scheduler
)

// promptForToken returns the token of --token, a prompt without echo, or standard input.
func (a *app) promptForToken(ctx context.Context, cluster string) (string, error) {
	if a.token != "" {
		return parseToken(a.token, "--token")
	}
	read := func() ([]byte, error) { return io.ReadAll(io.LimitReader(a.In, maxTokenBytes+1)) }
	if in, ok := a.In.(*os.File); ok && isTerminal(in) {
		fd := int(in.Fd())
		if state, err := term.GetState(fd); err == nil {
			defer term.Restore(fd, state) // after Ctrl-C
		}
		fmt.Fprintf(a.Err, "Token for %s: ", cluster)
		defer fmt.Fprintln(a.Err)
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	var text []byte
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case err := <-done:
		if err != nil {
			return "", fmt.Errorf("read the token: %w", err)
		}
	}
	if len(text) > maxTokenBytes {
		return "", exit.Usagef("the input is not a token: it has more than %d bytes", maxTokenBytes)
	}
	token, err := parseToken(string(strict.ToUTF8OrRaw(text)), "the input")
	if err == nil && token == "" {
		err = exit.Usagef("%s needs a token, at the prompt or on standard input: "+
			"admins create tokens with `perigee token create`", cluster)
	}
	return token, err
}

func (a *app) signInWithBrowser(ctx context.Context, client api.LoginOIDC, f loginFlags) (*signin.Session, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, signInTimeout,
		fmt.Errorf("the sign-in was not completed within %s", shortDuration(signInTimeout)))
	defer cancel()
	flow, err := signin.Start(ctx, client, f.callbackPort)
	if err != nil {
		return nil, err
	}
	defer flow.Close()
	fmt.Fprintf(a.Err, "Sign in with your browser:\n\n  %s\n\n", plain.Line(flow.URL()))
	if !f.noBrowser && a.openBrowser(flow.URL()) {
		fmt.Fprintln(a.Err, "If no browser opens on this machine, try again with --no-browser.")
		return flow.Wait(ctx)
	}
	fmt.Fprintln(a.Err, "A browser on another machine ends at a local page that does not load. "+
		"Paste that page's URL here:")
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	go func() {
		for lines := bufio.NewScanner(a.In); lines.Scan(); {
			if lines.Text() == "" {
				continue
			}
			if err := flow.Deliver(lines.Text()); err != nil {
				fail(fmt.Errorf("%w: try again, or pass --with-token to use a token", err))
			}
			return
		}
	}()
	return flow.Wait(ctx)
}

// openBrowser starts the user's browser, and reports whether there is one.
func (a *app) openBrowser(url string) bool {
	program := getenv(a.Environ, "BROWSER")
	switch {
	case program != "":
	case getenv(a.Environ, "SSH_CONNECTION") != "":
		return false
	case runtime.GOOS == "darwin":
		program = "open"
	case cmp.Or(getenv(a.Environ, "DISPLAY"), getenv(a.Environ, "WAYLAND_DISPLAY")) != "":
		program = "xdg-open"
	default:
		return false
	}
	browser := exec.Command(program, url)
	browser.Env = a.Environ
	if browser.Start() != nil {
		return false
	}
	go browser.Wait()
	return true
}
