// Package manual builds a static site with navigation and search from the Markdown in docs/, and serves it. All links
// within the site are relative, so it works below any path, and it loads nothing from the internet.
package manual

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

var (
	//go:embed assets
	assets embed.FS
	//go:embed layout.html
	layoutText string
)

// contentsPage lists all pages under headings. The navigation follows it.
const contentsPage = "README.md"

// Site has the contents of files by their paths.
type Site map[string][]byte

// Build renders the pages in files, and copies the others. It adds the operations and schemas of an OpenAPI document,
// and the documents and examples in repository that the pages link to.
func Build(files, repository fs.FS, openAPI []byte) (Site, error) {
	site, sources := Site{}, map[string][]byte{}
	for _, files := range []fs.FS{files, assets} {
		if err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
			switch {
			case err != nil || d.IsDir():
			case path.Ext(name) == ".md":
				sources[name], err = fs.ReadFile(files, name)
			default:
				site[name], err = fs.ReadFile(files, name)
			}
			return err
		}); err != nil {
			return nil, fmt.Errorf("build the manual: %w", err)
		}
	}
	err := addAPIPages(sources, openAPI)
	if err != nil {
		return nil, err
	}
	pages, links := map[string]*page{}, &linker{repository: repository}
	var index []section
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		if pages[name], err = render(name, sources[name], links); err != nil {
			return nil, fmt.Errorf("build the manual: %w", err)
		}
		if name != contentsPage {
			index = append(index, pages[name].Sections...)
		}
	}
	if err := links.addLinked(pages); err != nil {
		return nil, err
	}
	if site["assets/search.json"], err = json.Marshal(index); err != nil {
		return nil, err
	}
	return site, site.addPages(pages)
}

func (s Site) addPages(pages map[string]*page) error {
	layout, err := template.New("layout").Parse(layoutText)
	if err != nil {
		return err
	}
	for name, p := range pages {
		current := p.Path // in the navigation
		if strings.HasPrefix(name, apiDir) {
			current = htmlPath(conventionsPage)
		}
		var html bytes.Buffer
		if err := layout.Execute(&html, map[string]any{
			"Page": p, "Current": current, "Navigation": pages[contentsPage].Sections[1:],
			"Root": "./" + strings.Repeat("../", strings.Count(name, "/")),
		}); err != nil {
			return fmt.Errorf("lay out %s: %w", name, err)
		}
		s[p.Path] = html.Bytes()
	}
	return nil
}

// htmlPath returns the path in the site for that of a source file.
func htmlPath(source string) string {
	if dir, ok := strings.CutSuffix(source, contentsPage); ok {
		return dir + "index.html"
	}
	if name, ok := strings.CutSuffix(source, ".md"); ok {
		return name + ".html"
	}
	return source
}
