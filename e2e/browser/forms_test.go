package browser

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/ui"
)

// awkward is a text that HTML, URLs, JSON or templates could alter.
const awkward = `<blink>&amp; "a" 'b' \n 100%25 + {{.}}  ü😀`

// editorRoute is the one form that is no registered action.
const editorRoute = "/ui/jobs/{team}/{stage}/{name}/edit"

// formCase says how to reach and fill the form of one action.
type formCase struct {
	// prepare creates an object that allows the action, and returns the path of the form.
	prepare func(*scene) string
	// inputs are typed into the form, after scene.fillIn.
	inputs map[string]string
	// colleague changes the object while the form is open. It is nil exactly if the action needs no basis.
	colleague func(*scene)
	// effects counts how often the action has taken effect. By default, the audit log says so, and an event
	// must have any awkward input.
	effects func(*scene) int
	// site is where the action is possible, if the ordinary one lacks something.
	site func(*testing.T) *formSite
}

// Every form meets a colleague's change, a refusal, a double click and a lost response, with awkward text.
func TestForms_TakeEffectOnceOnWhatTheyShow(t *testing.T) {
	t.Parallel()
	pages, err := ui.New(ui.Options{API: http.NotFoundHandler()})
	require.NoError(t, err)
	registered := pages.Actions()
	registered[editorRoute] = ""
	cases := formCases()
	require.ElementsMatch(t, slices.Collect(maps.Keys(registered)), slices.Collect(maps.Keys(cases)),
		"each action needs a row in formCases")

	ordinary := startFormSite(t)
	for _, route := range slices.Sorted(maps.Keys(cases)) {
		c := cases[route]
		t.Run(strings.ReplaceAll(strings.TrimPrefix(route, "/ui/"), "/", " "), func(t *testing.T) {
			site := ordinary
			if c.site != nil {
				site = c.site(t)
			}
			require.Equal(t, registered[route] == "", c.colleague != nil, "a basis needs a colleague's change")
			if c.colleague != nil {
				t.Run("colleague", func(t *testing.T) { openForm(site.newScene(t), c).meetColleague() })
			}
			t.Run("network", func(t *testing.T) {
				f := openForm(site.newScene(t), c)
				f.meetRefusal()
				f.meetLostResponse()
			})
		})
	}
}

// openedForm is a form that has been filled in, and is ready to be confirmed.
type openedForm struct {
	*scene
	formCase
	key   string            // idempotency key
	typed map[string]string // by name
}

const actButton = "[data-form] [data-acts]"

func openForm(s *scene, c formCase) *openedForm {
	f := &openedForm{scene: s, formCase: c, typed: map[string]string{}}
	chromium.Value[bool](s.tab, "sessionStorage.clear(), true") // the drafts of earlier scenes
	path := c.prepare(s)
	s.tab.Open(path)
	s.tab.AwaitTrue(`document.readyState === "complete"`)
	require.Equal(s, 1, s.tab.Count("[data-form]"), s.tab.Text())
	f.key = f.value("idempotency_key")
	require.NotEmpty(s, f.key)
	for name, value := range c.inputs {
		f.fill(name, s.fillIn(value))
	}
	if s.tab.Count(actButton) == 0 {
		f.click("[data-previews]")
	}
	if s.tab.Count("[name=confirm]") > 0 {
		f.fill("confirm", chromium.Value[string](s.tab,
			`document.querySelector("[name=confirm]").closest("label").querySelector("code").textContent`))
		delete(f.typed, "confirm") // a changed object must be confirmed again
	}
	return f
}

func (f *openedForm) input(name string) string {
	return fmt.Sprintf(`document.querySelector("[data-form] form").elements.namedItem(%q)`, name)
}

func (f *openedForm) fill(name, value string) {
	literal, _ := json.Marshal(value)
	chromium.Value[bool](f.tab, fmt.Sprintf(`{const field = %s;
		if (field.type === "checkbox") field.checked = true; else field.value = %s;
		field.dispatchEvent(new Event("input", {bubbles: true}))}`, f.input(name), literal))
	f.typed[name] = value
}

func (f *openedForm) value(name string) string {
	return chromium.Value[string](f.tab, fmt.Sprintf(
		`{const field = %s; field.type === "checkbox" && !field.checked ? "" : field.value}`, f.input(name)))
}

// click sends the form with a button, and waits for the response.
func (f *openedForm) click(selector string) {
	f.tab.Do("click "+selector, chromedp.Click(selector))
	f.awaitIdle()
}

func (f *openedForm) awaitIdle() {
	f.tab.AwaitTrue(`document.querySelector("[data-form] form:not([aria-busy=true])")`)
}

// requireAlert checks that the form says why it is still there, and has kept its key and its text.
func (f *openedForm) requireAlert(pattern string) {
	f.Helper()
	alert := chromium.Value[string](f.tab, `document.querySelector("[data-form] [role=alert]")?.textContent ?? ""`)
	require.Regexp(f, pattern, alert, f.tab.Text())
	require.Equal(f, f.key, f.value("idempotency_key"))
	for name, value := range f.typed {
		require.Equal(f, value, f.value(name), name)
	}
	require.Zero(f, f.tab.Count("blink"), "a user's text has become markup")
}

func (f *openedForm) countEffects() int {
	if f.effects != nil {
		return f.effects(f.scene)
	}
	return f.countWrites(f.key)
}

func (f *openedForm) meetColleague() {
	f.colleague(f.scene)
	before := f.countEffects()
	f.click(actButton)
	require.Equal(f, before, f.countEffects())
	if f.tab.Count("[data-failed]") > 0 { // the object is gone
		f.requireAlert(`is not quarantined|here is no `)
		return
	}
	f.requireAlert(`has changed since|already exists`)
	showsDifference := f.tab.Count("[data-form] .diff .new") > 0
	showsExisting := strings.Contains(f.tab.Text(), "already exists") && f.tab.Count("dl.basis") > 0
	require.True(f, showsDifference || showsExisting, f.tab.Text())
}

func (f *openedForm) meetRefusal() {
	f.front.withoutRole.Store(true)
	f.click(actButton)
	f.front.withoutRole.Store(false)
	f.requireAlert("takes the role")
	require.Zero(f, f.countEffects())
}

func (f *openedForm) meetLostResponse() {
	lost := f.front.loseNextResponse(f.T)
	f.tab.Do("double-click", chromedp.DoubleClick(actButton))
	f.tab.AwaitText("Working…")
	require.Zero(f, f.tab.Count("[data-form] form button:enabled"))
	require.Equal(f, 1, lost(), "requests of a double click")
	f.awaitIdle()
	f.requireAlert("may or may not have taken effect")
	require.Equal(f, 1, f.countEffects(), "the scheduler has got the request twice at once")

	f.tab.Do("send it again", chromedp.Click(actButton))
	f.tab.AwaitTrue(`document.readyState === "complete" && !document.querySelector("[data-form]")`)
	require.Zero(f, f.tab.Count("[data-failed], blink"), f.tab.Text())
	require.Equal(f, 1, f.countEffects())
	if f.effects == nil && slices.Contains(slices.Collect(maps.Values(f.typed)), awkward) {
		f.awaitRecorded(awkward)
	}
}

func TestForms_ReturnToTheListAsItWasFiltered(t *testing.T) {
	w := e2e.Begin(t)
	_, err := w.CreateToken(t.Context(), api.TokenRequest{Team: w.Team, Role: "viewer", Description: w.Team}, anyhow)
	require.NoError(t, err)
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/tokens?text=" + w.Team)
	b.Click("Revoke")
	b.Do("revoke", chromedp.Click(actButton))
	b.AwaitText("Revoked the token")
	require.Equal(t, "?text="+w.Team, chromium.Value[string](b, "location.search"))
}
