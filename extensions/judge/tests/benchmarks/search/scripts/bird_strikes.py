import pandas as pd
from sklearn.compose import ColumnTransformer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import roc_auc_score
from sklearn.model_selection import train_test_split
from sklearn.pipeline import Pipeline, make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

strikes = pd.read_csv("bird_strikes.csv")

numeric = ["ac_mass", "num_engs", "height", "speed"]
categorical = ["phase_of_flt", "time_of_day", "sky", "birds_struck"]
X = strikes[numeric + categorical]
y = strikes["disrupted"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

preprocess = ColumnTransformer(
    [
        ("num", make_pipeline(SimpleImputer(strategy="median"), StandardScaler()), numeric),
        ("cat", OneHotEncoder(handle_unknown="ignore"), categorical),
    ]
)
clf = Pipeline([("preprocess", preprocess), ("model", LogisticRegression(max_iter=1000))])
clf.fit(X_train, y_train)
pred = clf.predict_proba(X_test)[:, 1]
print(f"AUC: {roc_auc_score(y_test, pred):.4f}")
