package manual

import (
	"bytes"
	"fmt"
	"html/template"
	"path"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	tableast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// page is a rendered page.
type page struct {
	Path     string // in the site
	Body     template.HTML
	Sections []section // the first has the title
}

// section is a heading with the text up to the next one. Its JSON is an entry of the search index.
type section struct {
	URL     string `json:"url"` // from the root of the site
	Page    string `json:"page"`
	Heading string `json:"heading"`
	Text    string `json:"text"`
	Level   int    `json:"-"`
	Links   []link `json:"-"` // to other pages
}

type link struct{ Text, URL string }

// render converts a page, which must begin with its title.
func render(name string, source []byte, links *linker) (*page, error) {
	// The only HTML in the pages is anchors, comments and line breaks.
	markdown := goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithRendererOptions(html.WithUnsafe()))
	document := markdown.Parser().Parse(text.NewReader(source))
	p, anchors := &page{Path: htmlPath(name)}, map[string]int{}
	for block := document.FirstChild(); block != nil; block = block.NextSibling() {
		if h, ok := block.(*ast.Heading); ok {
			p.beginSection(h, strings.TrimSpace(plainText(h, source)), anchors)
		} else if n := len(p.Sections); n > 0 {
			s := &p.Sections[n-1]
			s.Text += plainText(block, source)
			s.Links = append(s.Links, convertLinks(name, block, source, links)...)
			labelCells(block, source)
		}
	}
	if len(p.Sections) == 0 {
		return nil, fmt.Errorf("%s has no title", name)
	}
	var body bytes.Buffer
	err := markdown.Renderer().Render(&body, source, document)
	p.Body = template.HTML(body.String())
	return p, err
}

// anchorOf returns the anchor that GitHub gives a heading, so that links work in both places.
func anchorOf(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ', r == '-':
			return '-'
		case r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

func (p *page) beginSection(h *ast.Heading, heading string, anchors map[string]int) {
	anchor := anchorOf(heading)
	if anchors[anchor]++; anchors[anchor] > 1 {
		anchor = fmt.Sprintf("%s-%d", anchor, anchors[anchor]-1)
	}
	h.SetAttributeString("id", []byte(anchor))
	p.Sections = append(p.Sections, section{URL: p.Path + "#" + anchor, Heading: heading, Level: h.Level})
	p.Sections[len(p.Sections)-1].Page = p.Sections[0].Heading
}

// convertLinks points the links in a block of a page at the site or the repository, and returns those to docs/.
func convertLinks(name string, block ast.Node, source []byte, links *linker) (internal []link) {
	visit(block, func(n ast.Node) {
		l, ok := n.(*ast.Link)
		if !ok || bytes.Contains(l.Destination, []byte("://")) {
			return
		}
		file, _, _ := strings.Cut(string(l.Destination), "#")
		fragment := string(l.Destination[len(file):])
		l.Destination = []byte(links.resolve(name, file) + fragment)
		if strings.HasPrefix(path.Join(path.Dir(name), file), "../") {
			return
		}
		internal = append(internal, link{plainText(l, source), string(l.Destination)})
	})
	return internal
}

// labelCells gives the cells of a table the headings of their columns, for screens on which they are stacked.
func labelCells(table ast.Node, source []byte) {
	if table.Kind() != tableast.KindTable {
		return
	}
	for row := table.FirstChild().NextSibling(); row != nil; row = row.NextSibling() {
		heading := table.FirstChild().FirstChild()
		for cell := row.FirstChild(); cell != nil; cell, heading = cell.NextSibling(), heading.NextSibling() {
			cell.SetAttributeString("data-name", []byte(strings.TrimSpace(plainText(heading, source))))
		}
	}
}

// plainText returns the text of a node without its markup.
func plainText(root ast.Node, source []byte) string {
	var b strings.Builder
	visit(root, func(n ast.Node) {
		if n.Type() == ast.TypeBlock {
			b.WriteByte(' ')
		}
		switch n := n.(type) {
		case *ast.FencedCodeBlock:
			b.Write(n.Lines().Value(source))
		case *ast.RawHTML: // a line break or an anchor
			b.WriteByte(' ')
		case *ast.Text:
			b.Write(util.UnescapePunctuations(n.Value(source)))
			if n.SoftLineBreak() {
				b.WriteByte(' ')
			}
		}
	})
	return b.String()
}

// visit calls f for a node and its descendants, in the order of the document.
func visit(n ast.Node, f func(ast.Node)) {
	f(n)
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		visit(child, f)
	}
}
