package fault

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
)

// changeResult is what a client has told its user.
type changeResult struct {
	passed bool
	output string
	status int // of a program
}

// changeClient submits a spec, and waits as its users would.
type changeClient func(ctx context.Context, w *outcomeWorld, job string, spec []byte) (changeResult, error)

// changeClients are keyed by the last part of the name of the job that each changes.
var changeClients = map[string]changeClient{
	"cli": changeWithCLI, "go": changeWithGo, "python": changeWithPython, "curl": changeWithCurl, "git": changeWithGit,
	"editor": changeWithEditor,
}

func (w *outcomeWorld) execute(ctx context.Context, input []byte, path string, args ...string) (changeResult, error) {
	c := exec.CommandContext(ctx, path, args...)
	c.Stdin = bytes.NewReader(input)
	c.Env = append(program.Environment(w.url), "PERIGEE_API="+w.url, "BUILD_TAG=build",
		"PYTHONPATH=../../clients/python/src", "PYTHONDONTWRITEBYTECODE=1")
	output, err := c.CombinedOutput()
	if _, hasExited := errors.AsType[*exec.ExitError](err); hasExited {
		err = ctx.Err()
	}
	return changeResult{c.ProcessState.ExitCode() == 0, string(output), c.ProcessState.ExitCode()}, err
}

func changeWithCLI(ctx context.Context, w *outcomeWorld, _ string, spec []byte) (changeResult, error) {
	return w.execute(ctx, spec, built.perigee, "deploy", "-")
}

func changeWithPython(ctx context.Context, w *outcomeWorld, _ string, spec []byte) (changeResult, error) {
	return w.execute(ctx, spec, w.python, "-c",
		"import json, perigee, sys; perigee.Client.from_env().deploy(json.load(sys.stdin))")
}

func changeWithCurl(ctx context.Context, w *outcomeWorld, job string, spec []byte) (changeResult, error) {
	file := filepath.Join(w.dir, "spec.json")
	if err := os.WriteFile(file, spec, 0o600); err != nil {
		return changeResult{}, err
	}
	return w.execute(ctx, nil, "../../examples/build/deploy-curl.sh", job, file)
}

func changeWithGo(ctx context.Context, w *outcomeWorld, _ string, spec []byte) (changeResult, error) {
	request := &api.DeployRequest{}
	if err := json.Unmarshal(spec, &request.Spec); err != nil {
		return changeResult{}, err
	}
	written, err := w.client.StartDeploy(ctx, request, client.WriteOptions{})
	if err != nil {
		return changeResult{}, err
	}
	outcome, err := w.client.Await(ctx, written.Outcome, nil)
	return changeResult{passed: outcome.State.OK(), output: outcome.Reason}, err
}

func changeWithGit(ctx context.Context, w *outcomeWorld, _ string, spec []byte) (result changeResult, err error) {
	// The comment gives Git something to commit even if the spec is the same.
	commit := w.git.Commit("Change", map[string]string{"job.yaml": "# " + program.UniqueName("v") + "\n" + string(spec)})
	err = pollUntil(outcomeTimeout, func() error {
		r, err := w.client.CheckRepository(ctx, "shop")
		if err != nil {
			return err
		}
		if r.Commit == nil || r.Commit.ID != commit || r.Sync[api.SyncDeploying] > 0 {
			return fmt.Errorf("the repository is %s: %v %s", r.State, r.Problems, r.Trouble())
		}
		result = changeResult{passed: r.Sync[api.SyncSynced] == 1, output: r.Trouble()}
		return nil
	})
	return result, err
}

var (
	editorBasis = regexp.MustCompile(`name="based_on" value="([^"]*)"`)
	editorPlan  = regexp.MustCompile(`name="planned" value="([^"]*)"`)
	pageState   = regexp.MustCompile(`<p class="summary"[^>]*><span class="state \w+">([^<]*)`)
)

// changeWithEditor reloads the page that the editor leads to, in place of a browser's live updates.
func changeWithEditor(_ context.Context, w *outcomeWorld, job string, spec []byte) (result changeResult, err error) {
	editor := w.url + "/ui/jobs/" + job + "/edit"
	page, _, err := readPage(http.Get(editor))
	if err != nil {
		return result, err
	}
	form := url.Values{"spec": {string(spec)}, "based_on": {firstGroup(editorBasis, page)}}
	if page, _, err = readPage(http.PostForm(editor, form)); err != nil {
		return result, err
	}
	form.Set("planned", firstGroup(editorPlan, page))
	form.Set("do", "deploy")
	_, next, err := readPage(http.PostForm(editor, form))
	if err != nil {
		return result, err
	}
	err = pollUntil(outcomeTimeout, func() error {
		page, _, err := readPage(http.Get(next))
		if err != nil {
			return err
		}
		state := firstGroup(pageState, page)
		isUndecided := state == "in progress" || state == "rolling back"
		if isUndecided && !strings.Contains(page, "is paused") {
			return fmt.Errorf("%s is %s", next, state)
		}
		result = changeResult{passed: state == "succeeded", output: page}
		return nil
	})
	return result, err
}

// readPage returns a page with its entities resolved, and its URL after redirects.
func readPage(resp *http.Response, err error) (page, location string, _ error) {
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", resp.Request.URL, resp.Status, body)
	}
	return html.UnescapeString(string(body)), resp.Request.URL.String(), err
}

func firstGroup(pattern *regexp.Regexp, text string) string {
	if match := pattern.FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}
