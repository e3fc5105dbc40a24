package manual

import (
	"bytes"
	"fmt"
	"html/template"
	"path"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	tableast "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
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
	document := parser.New(parser.WithExtensions(extension.NewTableParser())).Parse(source)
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
	// The only HTML in the pages is anchors, comments and line breaks.
	renderer := html.New(html.WithUnsafe(), html.WithExtensions(extension.NewTableHTMLRenderer()))
	err := renderer.Render(&body, source, document)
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
	setAttribute(h, "id", anchor)
	p.Sections = append(p.Sections, section{URL: p.Path + "#" + anchor, Heading: heading, Level: h.Level})
	p.Sections[len(p.Sections)-1].Page = p.Sections[0].Heading
}

// convertLinks points the links in a block of a page at the site or the repository, and returns those to docs/.
func convertLinks(name string, block ast.Node, source []byte, links *linker) (internal []link) {
	visit(block, func(n ast.Node) {
		l, ok := n.(*ast.Link)
		if !ok {
			return
		}
		destination := l.Destination.Value(source)
		if strings.Contains(destination, "://") {
			return
		}
		file, _, _ := strings.Cut(destination, "#")
		url := links.resolve(name, file) + destination[len(file):]
		l.Destination = text.NewSingleLineValue(url, text.IdentityDecoder)
		if strings.HasPrefix(path.Join(path.Dir(name), file), "../") {
			return
		}
		internal = append(internal, link{plainText(l, source), url})
	})
	return internal
}

// labelCells gives the cells of a table the headings of their columns, for screens on which they are stacked.
func labelCells(table ast.Node, source []byte) {
	if table.Kind() != tableast.KindTable {
		return
	}
	visit(table, func(row ast.Node) {
		if row.Kind() != tableast.KindTableRow {
			return
		}
		heading := table.FirstChild().FirstChild()
		for cell := row.FirstChild(); cell != nil; cell, heading = cell.NextSibling(), heading.NextSibling() {
			setAttribute(cell, "data-name", strings.TrimSpace(plainText(heading, source)))
		}
	})
}

func setAttribute(n ast.Node, name, value string) {
	n.SetAttribute(name, text.NewMultiLineValue(value, text.IdentityDecoder))
}

// plainText returns the text of a node without its markup.
func plainText(root ast.Node, source []byte) string {
	var b strings.Builder
	visit(root, func(n ast.Node) {
		if _, isBlock := n.(ast.BlockNode); isBlock {
			b.WriteByte(' ')
		}
		switch n := n.(type) {
		case *ast.CodeBlock:
			b.Write(n.Value.Bytes(source))
		case *ast.CodeSpan:
			b.WriteString(n.Value.Value(source))
		case *ast.RawHTML: // a line break or an anchor
			b.WriteByte(' ')
		case *ast.Text:
			b.WriteString(n.Value.Value(source))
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
