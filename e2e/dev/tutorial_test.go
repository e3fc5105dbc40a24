package dev

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// tutorialPictures has the page that each picture shows, and a text on it.
var tutorialPictures = map[string]struct{ page, text string }{
	"tutorial-service.png":  {"/ui/jobs/shop/devel/web", "2/2 ready"},
	"tutorial-rollback.png": {"/ui/jobs/shop/devel/web", "rolled back"},
	"tutorial-workflow.png": {"/ui/jobs/shop/devel/sales", "report"},
}

// The tutorial works as written, except for its ports. With -screenshot DIR, this test writes its pictures.
func TestTutorial(t *testing.T) {
	testenv.Program(t, testenv.Python)
	skipOnRealMesos(t)
	t.Parallel()
	text, err := os.ReadFile("../../docs/tutorial.md")
	require.NoError(t, err)
	steps := e2e.TutorialStep.FindAllStringSubmatch(string(text), -1)
	ctx, cancel := context.WithTimeout(t.Context(), e2e.TestTimeout)
	defer cancel()

	dir := filepath.Join(e2e.Built.Dir, program.UniqueName("tutorial"))
	require.NoError(t, os.Mkdir(dir, 0o755))
	cmd := exec.Command(e2e.Built.Perigee,
		append(strings.Fields(steps[0][2])[1:], "--api-listen", "127.0.0.1:0", "--first-port", devPorts(t))...)
	cmd.Dir = dir
	dev, err := program.StartWith(e2e.Built.Dir, filepath.Base(dir), cmd)
	require.NoError(t, err)
	t.Cleanup(func() { _ = dev.Cmd.Process.Signal(syscall.SIGINT) }) // if the test fails early
	line, err := dev.Stdout.Await(ctx, "API ")
	require.NoError(t, err)
	url := strings.Fields(line)[1]
	require.NoError(t, e2e.AwaitSchedulerReady(ctx, url))
	b := chromium.NewTab(t, url)
	b.Do("crop", chromedp.EmulateViewport(1280, 680))

	for _, step := range steps[1:] {
		switch language, body, picture := step[1], step[2], step[3]; language {
		case "yaml":
			require.NoError(t, os.WriteFile(filepath.Join(dir, strings.Fields(body)[1]), []byte(body), 0o644))
		case "console":
			e2e.ReplayConsole(ctx, t, dir, url, body)
		default:
			require.Contains(t, tutorialPictures, picture, step[0])
			b.Open(tutorialPictures[picture].page)
			b.AwaitText(tutorialPictures[picture].text)
			if *chromium.Screenshot != "" {
				b.SaveScreenshot(filepath.Join(*chromium.Screenshot, picture))
			}
		}
	}

	// The same scheduler serves the tutorial, and the search finds it.
	b.Open("/docs")
	b.Do("search", chromedp.SendKeys("input[name=q]", "deploy a bad version"))
	b.AwaitTrue(fmt.Sprintf("document.querySelector('#search-results a')?.href === %q",
		url+"/docs/tutorial.html#3-deploy-a-bad-version"))
	require.NoError(t, dev.End(ctx, syscall.SIGINT))
}
