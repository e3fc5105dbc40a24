// Follows the theme that was chosen in the web interface. It is no module, so that it runs before the page is drawn.
document.documentElement.style.colorScheme = /(?:^|; )perigee-theme=(light|dark)/.exec(document.cookie)?.[1] ?? "";
