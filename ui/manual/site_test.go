package manual

import (
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

var (
	reference = regexp.MustCompile(`<(\w+) [^>]*?(?:href|src)="([^"]*)"`)
	tag       = regexp.MustCompile(`<([a-zA-Z][^ >]*)`)
	anchorID  = regexp.MustCompile(` id="([^"]+)"`)
	knownTags = strings.Fields("html head meta title link script body header a img form input main section article " +
		"nav details summary h1 h2 h3 h4 p ul ol li pre code em strong blockquote br table thead tbody tr th td")
)

var handler = NewHandler(httpapi.OpenAPI)

func TestSite_HasNoBrokenLinks_AndLoadsNothingFromOutside(t *testing.T) {
	t.Parallel()
	openAPI, err := httpapi.OpenAPI()
	require.NoError(t, err)
	site, err := Build(docs.Files, os.DirFS("../.."), openAPI)
	require.NoError(t, err)
	sources := docs.Pages()
	for _, source := range sources {
		assert.Equal(t, source, docs.Path(strings.TrimSuffix(path.Base(source), ".md")), "two pages have one name")
	}
	for name := range site {
		if strings.HasPrefix(name, apiDir) {
			sources = append(sources, name)
		}
	}
	anchors := map[string]bool{} // the URLs of all files and of their anchors
	for name, content := range site {
		anchors[name+"#"] = true
		for _, id := range anchorID.FindAllSubmatch(content, -1) {
			anchors[name+"#"+string(id[1])] = true
		}
	}
	for _, source := range sources {
		name := htmlPath(source)
		text := string(site[name])
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			u, err := (&url.URL{Path: "/" + name}).Parse(html.UnescapeString(m[2]))
			require.NoError(t, err)
			if u.IsAbs() {
				assert.Equal(t, "a", m[1], "%s loads %s", name, u)
				continue
			}
			assert.True(t, anchors[u.Path[1:]+"#"+u.Fragment], "%s links to %s", name, m[2])
		}
		assert.False(t, strings.Contains(text, repositoryURL), "%s links to a file that the site lacks", source)
		for _, m := range tag.FindAllStringSubmatch(text, -1) {
			assert.Contains(t, knownTags, m[1], "%s has text that browsers would hide as a tag", source)
		}
		assert.False(t, strings.Contains(text, "<p>|"), "%s has a malformed table", source)
		if source != contentsPage {
			assert.Equal(t, 1, strings.Count(text, `aria-current`), "list %s once in docs/%s", source, contentsPage)
		}
	}
}

func TestServe_FindsPagesBelowABasePath(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.StripPrefix("/perigee", handler))
	defer server.Close()
	for request, want := range map[string]string{
		"/docs":                  "200 OK /perigee/docs/",
		"/docs/users/secrets.md": "200 OK /perigee/docs/users/secrets.html",
		"/docs/incidents.md":     "200 OK /perigee/docs/operators/incidents.html",
		"/docs/tutorial":         "200 OK /perigee/docs/tutorial.html",
		"/docs/docs.go":          "404 Not Found /perigee/docs/docs.go",
	} {
		resp, err := server.Client().Get(server.URL + "/perigee" + request)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, want, resp.Status+" "+resp.Request.URL.Path)
	}
}

func TestAlerts_LinkToTheirRunbooks(t *testing.T) {
	t.Parallel()
	site, err := handler.site()
	require.NoError(t, err)
	rules, err := os.ReadFile("../../examples/monitoring/perigee.rules.yml")
	require.NoError(t, err)
	links := regexp.MustCompile(`runbook_url: \S+/docs/(\S+)#(\S+)`).FindAllStringSubmatch(string(rules), -1)
	require.Len(t, links, strings.Count(string(rules), "- alert:"))
	for _, l := range links {
		require.True(t, strings.Contains(string(site[htmlPath(l[1])]), ` id="`+l[2]+`"`), l[0])
	}
}
