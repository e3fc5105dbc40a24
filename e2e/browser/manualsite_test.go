package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

func TestManual_IsServedWithTheFilesThatItLinksTo(t *testing.T) {
	w := e2e.Begin(t)
	get := func(page string) string {
		resp, err := http.Get(w.URL + "/docs/" + page)
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode, page)
		return string(text)
	}
	for _, page := range docs.Pages() {
		require.NotContains(t, get(page), "/perigee/blob/main/", "add the file to linkedFiles")
	}
	require.Contains(t, get("repository/CHANGELOG.html"), "Changelog</h1>")
	require.Contains(t, get("repository/examples/hello.yaml.html"), "kind: service")
}

func TestUI_OnAPhone(t *testing.T) {
	b := chromium.NewTab(t, e2e.Begin(t).URL)
	b.Do("resize", chromedp.EmulateViewport(390, 800))
	b.Open("/ui/jobs")
	b.AwaitTrue("document.querySelector('.search input').offsetWidth > 180")
	for _, page := range []string{"job-files", "cli", "api/deploys"} {
		b.Open("/docs/reference/" + page + ".html")
		b.AwaitTrue("[...document.querySelectorAll('td')].every((td) => td.getBoundingClientRect().right <= 390)")
	}
	for query, want := range map[string]string{
		"daemonset": "agent", "liveness": "health", "healthcheck": "health", "readiness probe": "health|read",
		"ingress": "rout|balancer", "configmap": "#.*files", "exec-volume": "api.volumes",
	} {
		b.Open("/docs/?q=" + url.QueryEscape(query))
		b.AwaitTrue(fmt.Sprintf("/^(?!.*migrating).*(%s)/.test(document.querySelector('#search-results a')?.href)",
			want))
	}
}

func TestManual_FollowsTheThemeAndKeepsItsQuery(t *testing.T) {
	b := chromium.NewTab(t, e2e.Begin(t).URL)
	b.Open("/ui/history?job=shop")
	b.Leave(`document.querySelector('[name=theme][value=dark]').click()`)
	b.AwaitTrue(`document.documentElement.dataset.theme === 'dark' && location.search === '?job=shop'`)
	b.Open("/docs/")
	b.AwaitTrue(`getComputedStyle(document.documentElement).colorScheme === 'dark'`)
	b.Do("search", chromedp.SendKeys("header input", "canary"))
	b.AwaitTrue(`/canar/i.test(document.querySelector('#search-results a')?.href)`)
	b.Leave(`document.querySelector('#search-results a').click()`)
	b.AwaitTrue(`location.pathname !== '/docs/'`)
	b.Leave(`history.back()`)
	b.AwaitTrue(`location.search === '?q=canary' && document.querySelector('#search-results a') !== null`)
}
