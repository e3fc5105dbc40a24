package ui

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/gorilla/mux"
)

//go:embed templates/*.html
var templateFiles embed.FS

// templates has one set per page: the layout, shared templates, and the page's own file. Each is parsed when it is first
// used, since many schedulers never serve a page. TestTemplates parses them all.
type templates map[string]func() *template.Template

func newTemplates(s *Server) templates {
	base := sync.OnceValue(func() *template.Template {
		return template.Must(template.New("").Funcs(s.templateFuncs()).ParseFS(templateFiles, "templates/layout.html",
			"templates/shared.html", "templates/lists.html"))
	})
	t := templates{}
	files, _ := fs.Glob(templateFiles, "templates/*.html") // fails only for a malformed pattern
	for _, file := range files {
		t[strings.TrimSuffix(path.Base(file), ".html")] = sync.OnceValue(func() *template.Template {
			return template.Must(template.Must(base().Clone()).ParseFS(templateFiles, file))
		})
	}
	return t
}

// frame is the data passed to templates.
type frame struct {
	Title   string
	Cluster string
	V       *visit // the visitor
	Data    any    // the result of the page's load function
	Note    *note  // result of the preceding action, or nil
	Theme   string
	Help    string // path of its page in the manual
	Live    bool   // whether the page has live fragments

	set       *template.Template
	fragments map[string]string
}

// page is a route that shows something. load returns the title and the data.
type page struct {
	template string
	load     func(*visit) (title string, data any, err error)
}

// templateChooser is page data that selects its own template, where objects of several kinds share a route.
type templateChooser interface{ Template() string }

func (p *page) templateOf(data any) string {
	if d, ok := data.(templateChooser); ok {
		return d.Template()
	}
	return p.template
}

// addPage registers a page at a path of gorilla/mux.
func (s *Server) addPage(path, template string, load func(*visit) (string, any, error)) {
	if s.templates[template] == nil {
		panic("ui: no template " + template)
	}
	s.router.Handle(path, pageHandler{s, &page{template, load}}).Methods(http.MethodGet)
}

// pageHandler is the handler of a page.
type pageHandler struct {
	s *Server
	p *page
}

func (h pageHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v, err := h.s.newVisit(r)
	if err != nil {
		h.s.fail(w, r, err)
		return
	}
	title, data, err := h.p.load(v)
	if err != nil {
		h.s.fail(w, r, err)
		return
	}
	h.s.sessions.renew(w, v.session)
	h.s.render(w, v, http.StatusOK, h.p.templateOf(data), title, data)
}

// render writes a page, or only its content if a script requested that.
func (s *Server) render(w http.ResponseWriter, v *visit, status int, name, title string, data any) {
	f := s.newFrame(v, name, title, data)
	root := "layout"
	if wantsContentOnly(v.r) {
		root = "content"
	} else {
		f.Note = v.takeNote(w)
	}
	content, full := buffers.Get().(*bytes.Buffer), buffers.Get().(*bytes.Buffer)
	defer buffers.Put(content)
	defer buffers.Put(full)
	content.Reset()
	full.Reset()
	out := content
	err := f.set.ExecuteTemplate(content, "content", f)
	f.Live = len(f.fragments) > 0
	if err == nil && root == "layout" {
		out = full
		err = f.set.ExecuteTemplate(full, "layout", struct {
			*frame
			Content template.HTML
		}{f, template.HTML(content.String())})
	}
	if err != nil {
		s.Log.Error("a page cannot be rendered", "template", name, "error", err)
		http.Error(w, "This page cannot be shown; the scheduler's log says why.", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	text := out.Bytes()
	if s.BasePath != "" {
		text = []byte(s.addBasePath(out.String()))
	}
	if f.Note != nil { // not compressed: a note may contain a secret, which the compressed size could leak
		w.WriteHeader(status)
		_, _ = w.Write(text) // ignore errors: the browser may have disconnected
		return
	}
	writeCompressed(w, v.r, status, text, pageCompressors)
}

func (s *Server) newFrame(v *visit, name, title string, data any) *frame {
	theme := ""
	if c, err := v.r.Cookie(themeCookie); err == nil && (c.Value == "dark" || c.Value == "light") {
		theme = c.Value
	}
	return &frame{
		Title: title, V: v, Data: data, Theme: theme, set: s.templates[name](), fragments: map[string]string{},
		Help: helpPath(name), Cluster: s.Cluster,
	}
}

// buffers are reused for rendering parts of pages. Growing a new buffer takes longer than filling it.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// live executes a template as a live fragment of the page.
func (f *frame) live(name string) (template.HTML, error) {
	b := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(b)
	b.Reset()
	if err := f.set.ExecuteTemplate(b, name, f); err != nil {
		return "", err
	}
	html := b.String()
	f.fragments[name] = html
	return template.HTML(`<div class="part" data-part="` + template.HTMLEscapeString(name) + `">` + html + `</div>`),
		nil
}

// wantsContentOnly reports whether a script requested the content without the layout.
func wantsContentOnly(r *http.Request) bool { return r.Header.Get("X-Fragment") != "" }

// renderFragments renders the live fragments of the page at a path, as seen by the visitor who sent r.
func (s *Server) renderFragments(r *http.Request) (map[string]string, error) {
	var match mux.RouteMatch
	if !s.router.Match(r, &match) {
		return nil, fmt.Errorf("there is no page %s", r.URL.Path)
	}
	h, ok := match.Handler.(pageHandler)
	if !ok {
		return nil, fmt.Errorf("%s has no live parts", r.URL.Path)
	}
	v, err := s.newVisit(mux.SetURLVars(r, match.Vars))
	if err != nil {
		return nil, err
	}
	title, data, err := h.p.load(v)
	if err != nil {
		return nil, err
	}
	f := s.newFrame(v, h.p.templateOf(data), title, data)
	if err := f.set.ExecuteTemplate(new(bytes.Buffer), "content", f); err != nil {
		return nil, err
	}
	if _, err := f.live("stale"); err != nil { // the banner of the layout
		return nil, err
	}
	for name, html := range f.fragments {
		f.fragments[name] = s.addBasePath(html)
	}
	return f.fragments, nil
}

// pathOf joins parts of a path and escapes them.
func pathOf(parts ...any) string {
	var b strings.Builder
	for _, p := range parts {
		for _, segment := range strings.Split(fmt.Sprint(p), "/") {
			if segment != "" {
				b.WriteString("/" + escapeSegment(segment))
			}
		}
	}
	return cmp.Or(b.String(), "/")
}
