package manual

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// Repository has the files outside docs/ that the served manual links to. Only a package at the root can embed them,
// so the program sets it at startup.
var Repository fs.FS = embed.FS{}

const (
	// repositoryDir is where the site has those files.
	repositoryDir = "repository/"
	// repositoryURL is where links to the remaining files lead, such as source code.
	repositoryURL = "https://github.com/perigee-sched/perigee/blob/main/"
)

// linker resolves the links of pages, and collects the files outside docs/ that they lead to.
type linker struct {
	repository fs.FS
	linked     []string // paths in the repository, with duplicates
}

// resolve returns the URL for a relative link of a page.
func (l *linker) resolve(page, link string) string {
	from, isOutside := strings.CutPrefix(page, repositoryDir)
	if !isOutside {
		from = "docs/" + page
	}
	target, root := path.Join(path.Dir(from), link), strings.Repeat("../", strings.Count(page, "/"))
	inDocs, isInDocs := strings.CutPrefix(target, "docs/")
	switch name := l.pageOf(target); {
	case link == "", isInDocs && !isOutside:
		return htmlPath(link)
	case isInDocs:
		return root + htmlPath(inDocs)
	case name != "":
		l.linked = append(l.linked, target)
		return root + htmlPath(name)
	}
	return repositoryURL + target
}

// pageOf returns the name of the page for a document or an example, or "" for any other file.
func (l *linker) pageOf(file string) string {
	top, _, _ := strings.Cut(file, "/")
	switch info, err := fs.Stat(l.repository, file); {
	case err != nil, file == contentsPage:
	case path.Ext(file) == ".md":
		return repositoryDir + file
	case top != "examples" && top != "vagrant":
	case info.IsDir():
		return repositoryDir + file + "/" + contentsPage
	default:
		return repositoryDir + file + ".md"
	}
	return ""
}

// markdown returns the source of a file's page. That of a directory is its README, if it has one, and its files.
func (l *linker) markdown(file string) ([]byte, error) {
	if strings.HasPrefix(file, "examples/") {
		file = strings.TrimSuffix(file, "/"+contentsPage)
	}
	entries, err := fs.ReadDir(l.repository, file)
	if err != nil {
		text, err := fs.ReadFile(l.repository, file)
		if path.Ext(file) != ".md" {
			text = fmt.Appendf(nil, "# `%s`\n\n~~~~~~\n%s\n~~~~~~\n", file, strings.TrimSuffix(string(text), "\n"))
		}
		return text, err
	}
	text, err := fs.ReadFile(l.repository, path.Join(file, contentsPage))
	if err != nil {
		text = fmt.Appendf(nil, "# `%s`\n", file)
	}
	text = append(text, "\n## Files\n\n"...)
	for _, e := range entries {
		if name := e.Name(); name != contentsPage && name != "__pycache__" && path.Ext(name) != ".go" {
			text = fmt.Appendf(text, "* [`%s`](%[1]s)\n", name)
		}
	}
	return text, nil
}

// addLinked renders the files that pages link to, and those that these link to.
func (l *linker) addLinked(pages map[string]*page) error {
	for i := 0; i < len(l.linked); i++ {
		name := l.pageOf(l.linked[i])
		if pages[name] != nil {
			continue
		}
		source, err := l.markdown(l.linked[i])
		if err == nil {
			pages[name], err = render(name, source, l)
		}
		if err != nil {
			return fmt.Errorf("build the manual: %w", err)
		}
	}
	return nil
}
