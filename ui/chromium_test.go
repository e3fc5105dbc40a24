package ui_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// chromium starts a browser that finds the site by its name.
func (s *site) chromium() context.Context {
	s.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox,
		chromedp.ExecPath(testenv.Program(s, "chromium")),
		chromedp.Flag("host-resolver-rules", "MAP perigee.test:80 "+s.at))
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	s.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	s.Cleanup(cancel)
	ctx, cancel = context.WithTimeout(ctx, 2*time.Minute)
	s.Cleanup(cancel)
	return ctx
}

// TestIssuer_InChromium checks the sign-in with a browser that enforces the content security policy,
// which blocks redirects to the issuer after a form was submitted.
func TestIssuer_InChromium(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	ctx := s.chromium()
	// sees waits for a page at an address without a code or token.
	sees := func(path, text string) {
		t.Helper()
		require.Eventually(t, func() bool {
			shown, err := chromedp.Run(ctx, chromedp.Evaluate[string]("location.href + ' ' + document.body.innerText"))
			return err == nil && strings.HasPrefix(shown, host+path+" ") && strings.Contains(shown, text)
		}, time.Minute, 50*time.Millisecond, path)
	}
	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(host+"/ui/agents")))
	require.NoError(t, chromedp.Do(ctx, chromedp.Click("a.primary")))
	sees("/ui/agents", "ann")
	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(host+"/ui/search"))) // a page without live parts
	s.advance(2 * time.Hour)                                                   // the ID token expires
	const chooseTheme = `location.hash = "old"; document.querySelector('[name=theme][value=light]').click()`
	_, err := chromedp.Run(ctx, chromedp.Evaluate[any](chooseTheme))
	require.NoError(t, err)
	sees("/ui/search", "ann")
}

// What is typed in a dialog or an editor is still there after the session has ended in the meantime.
func TestForms_OutliveTheSession(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	ctx := s.chromium()
	put, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+s.at+"/v1/jobs/web/devel/cook",
		strings.NewReader(`{"kind": "batch", "command": "true", "resources": {"cpus": 0.1, "memory": "32MiB"}}`))
	require.NoError(t, err)
	put.Header.Set("Authorization", "Bearer "+s.issuer.Sign(jose.RS256, s.key, s.issuer.Claims(nil)))
	put.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(put)
	require.NoError(t, err)
	resp.Body.Close()
	require.Less(t, resp.StatusCode, 300)
	js := func(script string) { // which may leave the page
		t.Helper()
		_, err := chromedp.Run(ctx, chromedp.Evaluate[any](script+"; null"))
		require.NoError(t, err)
	}
	holds := func(desc string) {
		t.Helper()
		require.Eventually(t, func() bool {
			ok, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("!!("+desc+")"))
			return err == nil && ok
		}, time.Minute, 50*time.Millisecond, desc)
	}
	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(host+"/ui/jobs/web/devel/cook")))
	require.NoError(t, chromedp.Do(ctx, chromedp.Click("a.primary")))
	// The scripts have run.
	holds(`document.readyState === 'complete' && document.querySelector('a[href$="/do/pause"]')`)
	js(`document.querySelector('a[href$="/do/pause"]').click()`)
	holds(`document.querySelector('dialog [name=reason]')`)
	require.NoError(t, chromedp.Do(ctx, chromedp.SendKeys("dialog [name=reason]", "the oven is cold")))
	s.advance(2 * time.Hour) // the session ends, and the issuer begins another
	js(`window.old = true; document.querySelector('dialog form button:not([type=button])').click()`)
	holds(`!window.old && document.querySelector('dialog [name=reason]')?.value === 'the oven is cold'`)
	js(`document.querySelector('dialog form .buttons button').click()`)
	holds(`document.body.innerText.includes('Paused: the oven is cold')`)
	js(`location.reload()`)
	holds(`document.readyState === 'complete' && !document.querySelector('dialog[open]')`)

	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(host+"/ui/jobs/web/devel/cook/edit")))
	require.NoError(t, chromedp.Do(ctx, chromedp.SendKeys("[name=message]", "More heat")))
	s.advance(2 * time.Hour)
	js(`window.old = true; location.reload()`)
	holds(`!window.old && document.querySelector('[name=message]')?.value === 'More heat'`)
	js(`document.querySelector('.note button').click()`)
	holds(`document.querySelector('[name=message]').value === ''`)
}
