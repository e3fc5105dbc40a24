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
	"path"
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

// Build renders the pages in sources, and copies its other files. It adds the documents and examples in repository
// that they link to.
func Build(sources, repository fs.FS) (Site, error) {
	site, pages, links := Site{}, map[string]*page{}, &linker{repository: repository}
	var index []section
	for _, files := range []fs.FS{sources, assets} {
		if err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			content, err := fs.ReadFile(files, name)
			if err != nil || path.Ext(name) != ".md" {
				site[name] = content
				return err
			}
			if pages[name], err = render(name, content, links); err == nil && name != contentsPage {
				index = append(index, pages[name].Sections...)
			}
			return err
		}); err != nil {
			return nil, fmt.Errorf("build the manual: %w", err)
		}
	}
	err := links.addLinked(pages)
	if err != nil {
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
		var html bytes.Buffer
		if err := layout.Execute(&html, map[string]any{
			"Page": p, "Navigation": pages[contentsPage].Sections[1:],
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
