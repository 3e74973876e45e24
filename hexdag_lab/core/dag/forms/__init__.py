"""The two forms in which a run holds the user's code: as nodes, or as regions of an ordinary notebook or script.

Studies use this to read either in the same way. Begin with `form`. A new form is a file here, which `form_of` names.
"""

from __future__ import annotations

from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.dag.dag import Dag

from .form import CodeForm
from .node_form import NodeForm
from .region_form import RegionForm


def form_of(dag: Dag) -> CodeForm:
    """Return the form of a graph. The graph tells, because a run is also compared and pulled without a study."""
    return RegionForm() if has_regions(dag.nodes.get(CELLS)) else NodeForm()
