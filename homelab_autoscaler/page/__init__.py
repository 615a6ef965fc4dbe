"""The page: what people see in a browser, and its JSON. It only reads."""
