"""Tool calls and questions as steps of an attempt. `tool` is the decorator, and `invocation` is one call."""
