"""Records a machine's boots and monthly energy in its NodeHistory. Start with `update`. See docs/design/history.md."""
