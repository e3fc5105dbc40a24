// Package chromium drives a headless Chromium for the end-to-end tests.
package chromium

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

var Screenshot = flag.String("screenshot", "", "write the selected test's picture for the docs to this file")

// Tab is a tab in Chromium.
type Tab struct {
	*testing.T
	Ctx context.Context
	url string
}

// chromium is shared by all tests, because starting it takes seconds of CPU time.
var chromium struct {
	once sync.Once
	ctx  context.Context
	err  error
}

func startChromium(path string) {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.IgnoreCertErrors, chromedp.WindowSize(1280, 900), chromedp.ExecPath(path))
	ctx, _ := chromedp.NewExecAllocator(context.Background(), options...)
	chromium.ctx, _ = chromedp.NewContext(ctx)
	chromium.err = chromedp.Do(chromium.ctx)
}

// Close ends Chromium, if a test has started it.
func Close() error {
	if chromium.ctx == nil || chromium.err != nil {
		return nil
	}
	return chromedp.Cancel(chromium.ctx)
}

// NewTab opens a tab as a new visitor. It accepts certificates of unknown CAs for url.
func NewTab(t *testing.T, url string) *Tab {
	t.Helper()
	path := testenv.Program(t, "chromium")
	chromium.once.Do(func() { startChromium(path) })
	require.NoError(t, chromium.err)
	ctx, cancel := chromedp.NewContext(chromium.ctx, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	b := &Tab{T: t, Ctx: ctx, url: url}
	// A deadline on ctx would close the tab later.
	defer time.AfterFunc(e2e.Timeout, cancel).Stop()
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(1280, 900))) // opens the tab for all steps
	return b
}

// Do runs steps. A failure shows desc and the page's text.
func (b *Tab) Do(desc string, steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Ctx, e2e.Timeout)
	defer cancel()
	for _, step := range steps {
		err := chromedp.Do(ctx, step)
		for isStaleElement(err) {
			err = chromedp.Do(ctx, step)
		}
		if err != nil {
			require.NoError(b, err, "%s; the page says:\n%s", desc, b.describe())
		}
	}
}

// isStaleElement reports whether a step had no effect, because a live part of the page replaced the element that the
// step had just found.
func isStaleElement(err error) bool {
	e, ok := errors.AsType[*cdproto.Error](err)
	return ok && slices.Contains(staleElementErrors, e.Message)
}

var staleElementErrors = []string{
	"Could not find node with given id", "No node with given id found", "Node is detached from document",
}

// Open loads a page. It first waits for a form that is being sent, whose redirect would abort that.
func (b *Tab) Open(path string) {
	b.Helper()
	b.AwaitTrue(`!document.querySelector("form[aria-busy=true]")`)
	b.Do("open "+path, chromedp.Navigate(b.url+path))
}

// readText fails while the tab navigates.
func (b *Tab) readText() (string, error) {
	ctx, cancel := context.WithTimeout(b.Ctx, 10*time.Second)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[string](`
		if (document.readyState === "loading") throw new Error("the page is loading");
		document.body.innerText`))
}

// describe returns the page's text for the message of a failure.
func (b *Tab) describe() string {
	text, err := b.readText()
	if err != nil {
		return err.Error()
	}
	return text
}

// Text returns the page's text. During a navigation, it waits for the new page.
func (b *Tab) Text() string {
	b.Helper()
	return b.AwaitText("")
}

// AwaitText waits until the page, or one that it redirects to, shows a text. It returns all the text of that page.
func (b *Tab) AwaitText(want string) string {
	b.Helper()
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	timeout := time.After(e2e.Timeout)
	for {
		text, err := b.readText()
		if err == nil && strings.Contains(text, want) {
			return text
		}
		select {
		case <-poll.C:
		case <-timeout:
			require.NoError(b, err, "wait for %q", want)
			require.Fail(b, "the page does not show it", "%q is not in\n%s", want, text)
		}
	}
}

// Click clicks the link or button with a text.
func (b *Tab) Click(text string) {
	b.Helper()
	at := fmt.Sprintf(`//*[self::a or self::button][normalize-space()=%q]`, text)
	b.Do("click "+text, chromedp.Click(at))
}

// Fill sets a field of a form. A choice requests its preview at once, which replaces the form.
func (b *Tab) Fill(name, value string) {
	b.Helper()
	at := fmt.Sprintf(`dialog [name=%q], main [name=%q]`, name, name)
	b.Do("fill "+name, chromedp.SetValue(at, value))
}

func (b *Tab) SaveScreenshot(path string) {
	b.Helper()
	png, err := chromedp.Run(b.Ctx, chromedp.CaptureScreenshot())
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(path, png, 0o644))
}

// Count returns how many elements match a selector.
func (b *Tab) Count(selector string) int {
	b.Helper()
	n, err := chromedp.Run(b.Ctx,
		chromedp.Evaluate[int]("document.querySelectorAll('"+strings.ReplaceAll(selector, "'", `\'`)+"').length"))
	require.NoError(b, err)
	return n
}

// Value evaluates an expression in the page.
func Value[T any](b *Tab, js string) T {
	b.Helper()
	v, err := chromedp.Run(b.Ctx, chromedp.Evaluate[T](js))
	require.NoError(b, err, "%s", js)
	return v
}

// Leave runs a script that makes the tab navigate. The new page may come before the script's result, so the caller
// has to wait for that page.
func (b *Tab) Leave(js string) {
	b.Helper()
	_, err := chromedp.Run(b.Ctx, chromedp.Evaluate[any](js))
	if err != nil {
		require.ErrorContains(b, err, "Inspected target navigated", "%s", js)
	}
}

// AwaitTrue waits until an expression is true, on this page or on one that the tab navigates to.
func (b *Tab) AwaitTrue(js string) {
	b.Helper()
	var err error
	for deadline := time.Now().Add(e2e.Timeout); time.Now().Before(deadline); <-time.After(pollInterval) {
		var isTrue bool
		if isTrue, err = chromedp.Run(b.Ctx, chromedp.Evaluate[bool]("!!("+js+")")); isTrue {
			return
		}
	}
	require.Fail(b, "it does not become true", "%s (%v); the page says:\n%s", js, err, b.describe())
}

const pollInterval = 20 * time.Millisecond

// In returns the same tab for a subtest.
func (b *Tab) In(t *testing.T) *Tab { return &Tab{T: t, Ctx: b.Ctx, url: b.url} }
